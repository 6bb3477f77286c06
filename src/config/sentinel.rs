//! The directive `sentinel-master-name`: the names that SENTINEL MASTERS lists.

use super::kind::CustomSyntax;
use super::settings::Config;

pub(super) const MASTER_NAME: CustomSyntax = CustomSyntax {
    syntax: "name …",
    show: |config| config.one_address.sentinel_master_names.join(" "),
    lines: |config| match config.one_address.sentinel_master_names.as_slice() {
        [] => vec!["\"\"".to_owned()],
        names => names.to_vec(),
    },
    set: add_names,
    reset: |config| config.one_address.sentinel_master_names.clear(),
};

fn add_names(config: &mut Config, arguments: &[&[u8]]) -> Result<(), &'static str> {
    let is_allowed = |byte: &u8| byte.is_ascii_alphanumeric() || b".-_:/@".contains(byte);
    let mut names = config.one_address.sentinel_master_names.clone();
    for argument in arguments {
        match *argument {
            [] => names.clear(),
            [first, ..] if !first.is_ascii_alphanumeric() => {
                return Err("argument must begin with a letter or digit");
            }
            name if name.iter().all(is_allowed) => names.push(String::from_utf8_lossy(name).into()),
            _ => return Err("argument must consist of letters, digits and . - _ : / @"),
        }
    }
    names.sort_unstable();
    names.dedup();
    config.one_address.sentinel_master_names = names;
    Ok(())
}
