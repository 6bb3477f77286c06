//! Settings of the messages sent to syslog.

use super::choice::SyslogFacility;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyslogSettings {
    pub enabled: bool,
    pub facility: SyslogFacility,
    pub ident: String,
}

impl Default for SyslogSettings {
    fn default() -> SyslogSettings {
        SyslogSettings {
            enabled: false,
            facility: SyslogFacility::Local0,
            ident: "redis".to_owned(),
        }
    }
}
