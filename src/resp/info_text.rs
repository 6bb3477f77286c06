//! Reads the text that INFO returns.

/// Returns the value of a field of INFO, or an empty string if the field is missing.
pub fn field<'i>(info: &'i str, name: &str) -> &'i str {
    let line = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    line.unwrap_or_default()
}

/// Returns the lines `name0:…`, `name1:…` of INFO, without their names.
pub fn numbered<'i>(info: &'i str, name: &'static str) -> impl Iterator<Item = &'i str> {
    info.lines().filter_map(move |line| {
        let (number, fields) = line.strip_prefix(name)?.split_once(':')?;
        number.parse::<u32>().ok().map(|_| fields)
    })
}

/// Returns the names and values in a line of the form `a=1,b=2`.
pub fn fields(line: &str) -> impl Iterator<Item = (&str, &str)> {
    line.split(',').filter_map(|field| field.split_once('='))
}

/// Returns one value of a line of the form `a=1,b=2`, or an empty string if the name is missing.
pub fn part<'l>(line: &'l str, name: &str) -> &'l str {
    fields(line).find(|(known, _)| *known == name).map_or("", |(_, value)| value)
}
