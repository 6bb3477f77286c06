//! Enums for directives whose value is one of a few words.

/// Defines an enum whose variants are spelled as in redis.conf. Names are matched
/// case-insensitively.
macro_rules! choice {
    ($(#[$about:meta])* $name:ident { $($(#[$note:meta])* $variant:ident = $text:literal,)+ }) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum $name { $($(#[$note])* $variant,)+ }

        impl $name {
            /// All names, in the order in which error messages list them.
            pub(crate) const NAMES: &[&str] = &[$($text),+];

            /// Returns the name as written in redis.conf and returned by CONFIG GET.
            pub const fn name(self) -> &'static str {
                match self { $($name::$variant => $text),+ }
            }

            /// Parses a name, ignoring case.
            pub(crate) fn from_name(name: &[u8]) -> Option<$name> {
                [$($name::$variant),+]
                    .into_iter()
                    .find(|choice| choice.name().as_bytes().eq_ignore_ascii_case(name))
            }
        }
    };
}

choice! {
    /// How keys are evicted when `maxmemory` is reached.
    MaxmemoryPolicy {
        VolatileLru = "volatile-lru",
        VolatileLfu = "volatile-lfu",
        VolatileRandom = "volatile-random",
        VolatileTtl = "volatile-ttl",
        VolatileLrm = "volatile-lrm",
        AllkeysLru = "allkeys-lru",
        AllkeysLfu = "allkeys-lfu",
        AllkeysRandom = "allkeys-random",
        AllkeysLrm = "allkeys-lrm",
        NoEviction = "noeviction",
    }
}

choice! {
    LogFormat {
        /// Time, level and message.
        Legacy = "legacy",
        Logfmt = "logfmt",
        Json = "json",
    }
}

choice! {
    /// Minimum severity of logged messages.
    LogLevel {
        Debug = "debug",
        Verbose = "verbose",
        Notice = "notice",
        Warning = "warning",
        Nothing = "nothing",
    }
}

choice! {
    /// Whether clients that use TLS need a certificate.
    TlsAuthClients {
        No = "no",
        Yes = "yes",
        /// A client may have no certificate, but not a wrong one.
        Optional = "optional",
    }
}

choice! {
    /// The field of a client's certificate that names its user.
    TlsAuthClientsUser {
        CommonName = "CN",
        Uri = "URI",
        Off = "off",
    }
}

choice! {
    /// Whether connections between peers use TLS.
    TlsCluster {
        No = "no",
        Yes = "yes",
        /// Peers may connect with TLS or without. TLS is tried first when a peer is dialled.
        Optional = "optional",
    }
}

choice! {
    /// Service manager that is notified when the server is ready.
    Supervised {
        Upstart = "upstart",
        Systemd = "systemd",
        /// The service manager that is named by the environment.
        Auto = "auto",
        No = "no",
    }
}

choice! {
    /// Syslog facility of the server's messages.
    SyslogFacility {
        User = "user",
        Local0 = "local0",
        Local1 = "local1",
        Local2 = "local2",
        Local3 = "local3",
        Local4 = "local4",
        Local5 = "local5",
        Local6 = "local6",
        Local7 = "local7",
    }
}

impl SyslogFacility {
    /// Returns the number of the facility in RFC 3164.
    pub fn number(self) -> u8 {
        match self {
            SyslogFacility::User => 1,
            local => 16 + local as u8 - SyslogFacility::Local0 as u8,
        }
    }
}

choice! {
    /// When appended log records are synced to disk.
    AppendFsync {
        EverySec = "everysec",
        Always = "always",
        No = "no",
    }
}

choice! {
    /// Channels that a user may access if the user's rules do not mention channels.
    PubsubDefault {
        AllChannels = "allchannels",
        ResetChannels = "resetchannels",
    }
}

choice! {
    /// Clients that may use a dangerous feature.
    Permission {
        No = "no",
        Yes = "yes",
        /// Only clients connected over the loopback interface or a Unix socket.
        Local = "local",
    }
}

impl Permission {
    /// Returns whether a client may use the feature.
    pub fn allows(self, client_is_local: bool) -> bool {
        match self {
            Permission::No => false,
            Permission::Yes => true,
            Permission::Local => client_is_local,
        }
    }
}

impl MaxmemoryPolicy {
    /// Returns the policy by which keys are evicted. Keys do not record when they were last
    /// modified, so their last use stands for that.
    pub fn effective(self) -> MaxmemoryPolicy {
        match self {
            MaxmemoryPolicy::VolatileLrm => MaxmemoryPolicy::VolatileLru,
            MaxmemoryPolicy::AllkeysLrm => MaxmemoryPolicy::AllkeysLru,
            other => other,
        }
    }

    /// Returns whether the policy evicts keys by access frequency.
    pub fn is_lfu(self) -> bool {
        matches!(self, MaxmemoryPolicy::AllkeysLfu | MaxmemoryPolicy::VolatileLfu)
    }
}
