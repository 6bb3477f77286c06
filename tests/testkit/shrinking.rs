//! Shrinks a failing list of steps as long as it still fails.

/// Maximum number of runs while shrinking.
const RUNS_MAX: usize = 600;

/// Returns fewer steps that still fail, with their error. `fails` runs a list of steps.
pub fn fewer<S: Clone>(
    steps: Vec<S>,
    error: String,
    fails: impl Fn(&[S]) -> Option<String>,
) -> (Vec<S>, String) {
    let (mut steps, mut error) = (steps, error);
    let mut runs = 0;
    let mut chunk = steps.len().div_ceil(2);
    while chunk > 0 && runs < RUNS_MAX {
        let (mut at, mut is_smaller) = (0, false);
        while at < steps.len() && runs < RUNS_MAX {
            let end = (at + chunk).min(steps.len());
            let mut rest = steps.clone();
            rest.drain(at..end);
            runs += 1;
            match fails(&rest) {
                Some(why) => (steps, error, is_smaller) = (rest, why, true),
                None => at = end,
            }
        }
        // Steps of the same size are tried once more, because those that were needed may have
        // become superfluous.
        if !is_smaller || chunk > 1 {
            chunk /= 2;
        }
    }
    (steps, error)
}
