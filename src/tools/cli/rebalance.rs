//! Options of `headcount rebalance`.

use super::error::CliError;
use super::login::Login;
use super::usage;
use super::walk::{Walked, walk};
use headcount_base::number::parse_u64;

/// Largest weight of a group.
const WEIGHT_MAX: u64 = 1_000_000;

/// Options of `headcount rebalance`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RebalanceOptions {
    pub login: Login,
    /// Groups and their weights. The weight of all others is 1, and that of drained groups 0.
    pub weights: Vec<(String, u64)>,
    pub dry_run: bool,
}

/// Parses the options.
///
/// # Errors
/// Fails if an option is unknown or invalid, lacks its value, or contradicts another one.
pub fn parse(arguments: &[&[u8]]) -> Result<RebalanceOptions, CliError> {
    let mut weights: Vec<(String, u64)> = Vec::new();
    let own = |option: &[u8], value: &[u8]| {
        let value = String::from_utf8_lossy(value);
        let (group, weight) = match option {
            b"--drain" => (value.into_owned(), 0),
            b"--weight" => weight(&value)?,
            _ => return Ok(false),
        };
        if weights.iter().any(|(known, _)| *known == group) {
            return Err(format!("group '{group}' is named twice"));
        }
        weights.push((group, weight));
        Ok(true)
    };
    let walked = walk(arguments, &[b"--dry-run"], own);
    let wrong = |problem: &str| usage::wrong(problem, usage::REBALANCE);
    match walked {
        Ok(Walked { file: Some(word), .. }) => {
            Err(wrong(&format!("unexpected argument '{}'", word.display())))
        }
        Ok(Walked { login, switches, .. }) => {
            Ok(RebalanceOptions { login, weights, dry_run: !switches.is_empty() })
        }
        Err(problem) => Err(wrong(&problem)),
    }
}

fn weight(value: &str) -> Result<(String, u64), String> {
    let parts = value.split_once('=');
    let weight = parts.and_then(|(group, weight)| Some((group, parse_u64(weight.as_bytes())?)));
    let weight = weight.filter(|(group, weight)| !group.is_empty() && *weight <= WEIGHT_MAX);
    weight
        .map(|(group, weight)| (group.to_owned(), weight))
        .ok_or_else(|| format!("--weight takes GROUP=NUMBER, with a number up to {WEIGHT_MAX}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(arguments: &str) -> Result<RebalanceOptions, String> {
        let words: Vec<&[u8]> = arguments.split_whitespace().map(str::as_bytes).collect();
        parse(&words).map_err(|error| error.to_string().lines().next().unwrap_or("").to_owned())
    }

    #[test]
    fn groups_have_weights() {
        let options = parsed("--weight a=3 --drain b --dry-run -p 7001").expect("options");
        assert_eq!(options.weights, [("a".to_owned(), 3), ("b".to_owned(), 0)]);
        assert!(options.dry_run);
        assert!(!parsed("").expect("none").dry_run);
        for (arguments, problem) in [
            ("--weight a", "--weight takes GROUP=NUMBER, with a number up to 1000000"),
            ("--weight a=-1", "--weight takes GROUP=NUMBER, with a number up to 1000000"),
            ("--weight a=1 --drain a", "group 'a' is named twice"),
            ("--drain", "--drain needs a value"),
            ("b", "unexpected argument 'b'"),
        ] {
            assert_eq!(parsed(arguments), Err(problem.to_owned()), "{arguments}");
        }
    }
}
