//! Points in time on a node's two clocks. A duration is a plain `u64` of milliseconds.
//!
//! A point can be moved by a duration, and compared with or subtracted from a point of the same
//! clock. It is encoded and formatted as its number.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::{Add, AddAssign, Sub};

macro_rules! point_in_time {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(u64);

        impl $name {
            /// The origin of the clock, which no other point precedes.
            pub const ZERO: $name = $name(0);
            /// A point that the clock never reaches.
            pub const NEVER: $name = $name(u64::MAX);

            #[inline]
            pub const fn new(ms: u64) -> $name {
                $name(ms)
            }

            /// The milliseconds since the origin, for the store, atomics and encodings.
            #[inline]
            pub const fn get(self) -> u64 {
                self.0
            }

            /// The milliseconds from `earlier` to this point; 0 if `earlier` is later.
            #[inline]
            pub const fn since(self, earlier: $name) -> u64 {
                self.0.saturating_sub(earlier.0)
            }

            /// The milliseconds between two points, in either order.
            #[inline]
            pub const fn abs_diff(self, other: $name) -> u64 {
                self.0.abs_diff(other.0)
            }

            /// The point that is a duration later, or [`Self::NEVER`] if there is none.
            #[inline]
            #[must_use]
            pub const fn saturating_add(self, duration_ms: u64) -> $name {
                $name(self.0.saturating_add(duration_ms))
            }

            /// The point that is a duration earlier, or [`Self::ZERO`] if there is none.
            #[inline]
            #[must_use]
            pub const fn saturating_sub(self, duration_ms: u64) -> $name {
                $name(self.0.saturating_sub(duration_ms))
            }
        }

        impl Add<u64> for $name {
            type Output = $name;

            #[inline]
            fn add(self, duration_ms: u64) -> $name {
                $name(self.0 + duration_ms)
            }
        }

        impl AddAssign<u64> for $name {
            #[inline]
            fn add_assign(&mut self, duration_ms: u64) {
                self.0 += duration_ms;
            }
        }

        impl Sub for $name {
            type Output = u64;

            #[inline]
            fn sub(self, earlier: $name) -> u64 {
                self.0 - earlier.0
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&self.0, f)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }
    };
}

point_in_time! {
    /// Milliseconds on the monotonic clock. Its origin is arbitrary, so a point means nothing to
    /// another node or after a restart.
    MonoMs
}

point_in_time! {
    /// Milliseconds since 1970 on a wall clock, which may jump.
    UnixMs
}

impl UnixMs {
    /// The beginning of a second since 1970.
    pub const fn from_seconds(seconds: u64) -> UnixMs {
        UnixMs(seconds.saturating_mul(1000))
    }

    /// The whole seconds since 1970.
    pub const fn seconds(self) -> u64 {
        self.0 / 1000
    }
}
