//! Points on the Earth, and the cells of the grids that divide its surface (geohashes).
//!
//! A grid of `n` steps halves longitude and latitude `n` times each. A cell's number interleaves
//! the bits that tell the halves, so neighbours mostly have close numbers, and each cell of a
//! coarse grid is one range of cells of the finest. Redis's geo commands store the number in the
//! finest grid as the score of a sorted set. The arithmetic here yields the same doubles as theirs.

use std::f64::consts::PI;

/// The steps of the finest grid, whose cell numbers a double can hold.
pub(crate) const FINEST: u32 = 26;
/// The grids cover what the Web Mercator projection does, which leaves out the poles.
const LONGITUDES: Degrees = Degrees { min: -180.0, max: 180.0 };
const LATITUDES: Degrees = Degrees { min: -85.05112878, max: 85.05112878 };
const EARTH_RADIUS_M: f64 = 6_372_797.560856;
/// The digits of geohashes as strings.
const DIGITS: &[u8; 32] = b"0123456789bcdefghjkmnpqrstuvwxyz";

/// Degrees from `min` to `max`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Degrees {
    pub(crate) min: f64,
    pub(crate) max: f64,
}

impl Degrees {
    fn contains(self, degrees: f64) -> bool {
        (self.min..=self.max).contains(&degrees)
    }

    /// The number of the part that `degrees` belong to if the range is halved `steps` times.
    fn part(self, degrees: f64, steps: u32) -> u32 {
        let fraction = (degrees - self.min) / (self.max - self.min);
        (fraction * f64::from(1 << steps)) as u32
    }

    /// The part with a number.
    fn at(self, part: u32, steps: u32) -> Degrees {
        let (width, parts) = (self.max - self.min, f64::from(1 << steps));
        let edge = |part: f64| self.min + part / parts * width;
        Degrees { min: edge(part.into()), max: edge(f64::from(part) + 1.0) }
    }
}

/// A point on the Earth, in degrees.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Point {
    pub(crate) longitude: f64,
    pub(crate) latitude: f64,
}

impl Point {
    /// Whether the grids cover the point.
    pub(crate) fn is_covered(self) -> bool {
        LONGITUDES.contains(self.longitude) && LATITUDES.contains(self.latitude)
    }

    /// The point that a score encodes: the middle of a cell of the finest grid.
    pub(crate) fn of_score(score: f64) -> Point {
        let Area { longitudes, latitudes } = GridCell { bits: score as u64, steps: FINEST }.area();
        let middle =
            |part: Degrees, all: Degrees| ((part.min + part.max) / 2.0).clamp(all.min, all.max);
        Point { longitude: middle(longitudes, LONGITUDES), latitude: middle(latitudes, LATITUDES) }
    }

    /// The score that encodes the point.
    pub(crate) fn score(self) -> f64 {
        GridCell::at(self, FINEST).bits as f64
    }

    /// The distance in meters along the surface, by the haversine formula.
    pub(crate) fn distance_m(self, other: Point) -> f64 {
        let (from, to) = (radians(self.latitude), radians(other.latitude));
        let across = ((radians(other.longitude) - radians(self.longitude)) / 2.0).sin();
        if across == 0.0 {
            return latitude_distance_m(self.latitude, other.latitude);
        }
        let along = ((to - from) / 2.0).sin();
        let haversine = along * along + from.cos() * to.cos() * across * across;
        2.0 * EARTH_RADIUS_M * haversine.sqrt().asin()
    }

    /// The point as a geohash of 11 characters. Such geohashes have a grid of their own, which also
    /// covers the poles.
    pub(crate) fn text(self) -> [u8; 11] {
        let latitudes = Degrees { min: -90.0, max: 90.0 };
        let bits = interleave(
            latitudes.part(self.latitude, FINEST),
            LONGITUDES.part(self.longitude, FINEST),
        );
        // The 52 bits fill ten characters of 5 bits each; Redis leaves the last one at 0.
        std::array::from_fn(|at| match at {
            10 => DIGITS[0],
            _ => DIGITS[(bits >> (47 - 5 * at)) as usize & 31],
        })
    }
}

/// The distance in meters between two latitudes.
pub(crate) fn latitude_distance_m(one: f64, other: f64) -> f64 {
    EARTH_RADIUS_M * (radians(other) - radians(one)).abs()
}

/// The angle in degrees under which the centre of the Earth sees a distance on its surface.
pub(crate) fn degrees_of_m(distance_m: f64) -> f64 {
    degrees(distance_m / EARTH_RADIUS_M)
}

/// As [`degrees_of_m`], for a distance along a circle of latitude.
pub(crate) fn longitude_degrees_of_m(distance_m: f64, latitude: f64) -> f64 {
    degrees(distance_m / EARTH_RADIUS_M / radians(latitude).cos())
}

fn radians(degrees: f64) -> f64 {
    degrees * (PI / 180.0)
}

fn degrees(radians: f64) -> f64 {
    radians / (PI / 180.0)
}

/// The part of the surface that a cell covers.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Area {
    pub(crate) longitudes: Degrees,
    pub(crate) latitudes: Degrees,
}

/// A cell in the grid that has `steps` steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct GridCell {
    bits: u64,
    steps: u32,
}

impl GridCell {
    /// The cell that covers a point.
    pub(crate) fn at(point: Point, steps: u32) -> GridCell {
        let latitude = LATITUDES.part(point.latitude, steps);
        let bits = interleave(latitude, LONGITUDES.part(point.longitude, steps));
        GridCell { bits, steps }
    }

    pub(crate) fn area(self) -> Area {
        let (latitude, longitude) = separate(self.bits);
        Area {
            longitudes: LONGITUDES.at(longitude, self.steps),
            latitudes: LATITUDES.at(latitude, self.steps),
        }
    }

    /// The cell that is the given numbers of columns further east and rows further north. Both wrap
    /// around.
    pub(crate) fn neighbour(self, east: i32, north: i32) -> GridCell {
        let (latitude, longitude) = separate(self.bits);
        // The edge at 180° has a number of its own, beyond that of the last column. As in Redis,
        // only a move wraps it around.
        let moved = |part: u32, by: i32| match by {
            0 => part,
            _ => part.wrapping_add_signed(by) & ((1 << self.steps) - 1),
        };
        GridCell { bits: interleave(moved(latitude, north), moved(longitude, east)), ..self }
    }

    /// The scores of all points in the cell: from the first number up to, but not including, the
    /// second.
    pub(crate) fn scores(self) -> (f64, f64) {
        let of_finest = |bits: u64| (bits << (2 * (FINEST - self.steps))) as f64;
        (of_finest(self.bits), of_finest(self.bits + 1))
    }
}

/// Puts the bits of `even` to the even positions of the result, and those of `odd` to the odd ones.
fn interleave(even: u32, odd: u32) -> u64 {
    spread(even) | spread(odd) << 1
}

fn separate(bits: u64) -> (u32, u32) {
    (gather(bits), gather(bits >> 1))
}

/// Which bits are kept, and by how many places the others move, while 32 bits are spread over 64.
const HALVES: [(u64, u32); 5] = [
    (0x0000_FFFF_0000_FFFF, 16),
    (0x00FF_00FF_00FF_00FF, 8),
    (0x0F0F_0F0F_0F0F_0F0F, 4),
    (0x3333_3333_3333_3333, 2),
    (0x5555_5555_5555_5555, 1),
];

/// Moves bit `n` to position `2n`.
fn spread(bits: u32) -> u64 {
    HALVES.iter().fold(bits.into(), |bits: u64, (mask, by)| (bits | bits << by) & mask)
}

/// Moves bit `2n` to position `n`, and drops the odd ones.
fn gather(bits: u64) -> u32 {
    let wider = HALVES.iter().rev().skip(1).map(|(mask, _)| mask).chain([&0x0000_0000_FFFF_FFFF]);
    let steps = HALVES.iter().rev().map(|(_, by)| by).zip(wider);
    steps.fold(bits & HALVES[4].0, |bits, (by, mask)| (bits | bits >> by) & mask) as u32
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const PALERMO: Point = Point { longitude: 13.361389, latitude: 38.115556 };
    const CATANIA: Point = Point { longitude: 15.087269, latitude: 37.502669 };

    // The expected values are those of Redis 8.8.
    #[test]
    fn scores_distances_and_texts_are_those_of_redis() {
        assert_eq!(PALERMO.score(), 3_479_099_956_230_698.0);
        let (palermo, catania) =
            (Point::of_score(PALERMO.score()), Point::of_score(CATANIA.score()));
        assert_eq!(palermo, Point { longitude: 13.361389338970184, latitude: 38.1155563954963 });
        assert_eq!(&palermo.text(), b"sqc8b49rny0");
        assert_eq!(format!("{:.4}", palermo.distance_m(catania)), "166274.1516");
        assert_eq!(palermo.distance_m(palermo), 0.0);
    }

    #[test]
    fn places_at_the_edge_are_covered() {
        let edge = Point { longitude: 180.0, latitude: 85.05112878 };
        assert!(edge.is_covered() && Point::of_score(edge.score()) == edge);
        assert!(!Point { longitude: 180.1, latitude: 0.0 }.is_covered());
        assert!(!Point { longitude: 0.0, latitude: f64::NAN }.is_covered());
    }

    #[test]
    fn neighbours_wrap_around() {
        let cell = GridCell::at(Point { longitude: 179.9, latitude: 10.0 }, 4);
        let east = cell.neighbour(1, 0).area();
        assert_eq!(east.longitudes.min, -180.0);
        assert_eq!(east.latitudes, cell.area().latitudes);
        assert_eq!(cell.neighbour(1, 1).neighbour(-1, -1), cell);
    }

    proptest! {
        #[test]
        fn bits_are_spread_and_gathered(even: u32, odd: u32) {
            let bits = interleave(even, odd);
            prop_assert_eq!(separate(bits), (even, odd));
            let expected = (0..32).fold(0, |sum: u64, bit| {
                sum | u64::from(even >> bit & 1) << (2 * bit) | u64::from(odd >> bit & 1) << (2 * bit + 1)
            });
            prop_assert_eq!(bits, expected);
        }

        #[test]
        fn each_place_lies_in_its_cells(longitude in -180.0..180.0, latitude in -85.0..85.0, steps in 1_u32..=26) {
            let point = Point { longitude, latitude };
            let (min, end) = GridCell::at(point, steps).scores();
            prop_assert!((min..end).contains(&point.score()));
            prop_assert!(Point::of_score(point.score()).distance_m(point) < 1.0);
        }
    }
}
