//! Writes the subcommands and their options as Markdown.

use clap::{Arg, Command};

/// Returns a section for each subcommand, and one for each set of options that several share.
pub fn sections(command: &Command) -> String {
    let subcommands = command.get_subcommands().filter(|it| it.get_name() != "help");
    let mut text: String = subcommands.map(section).collect();
    // `follow` has all sets of shared options.
    let follow = command.find_subcommand("follow").expect("the subcommand");
    for heading in shared_headings(follow) {
        text += &format!("\n## {heading}\n{}", options(follow, Some(heading)));
    }
    text
}

fn section(subcommand: &Command) -> String {
    let (name, about) = (subcommand.get_name(), subcommand.get_about().expect("a summary"));
    let mut text = format!("\n## {name}\n\n{about}.");
    let after = subcommand.get_after_help().expect("examples").to_string();
    let (notes, examples) = after.split_once("Example").expect("examples");
    text = format!("{text} {notes}").trim_end().to_owned() + "\n\n";
    text.extend(examples.lines().skip(1).map(|line| format!("  {line}\n")));
    text += &options(subcommand, None);
    let anchor = |heading: &str| heading.to_lowercase().replace(' ', "-");
    let links =
        shared_headings(subcommand).into_iter().map(|it| format!("[{it}](#{})", anchor(it)));
    match Vec::from_iter(links).join(", ") {
        none if none.is_empty() => text,
        links => format!("{text}\nFurther options: {links}.\n"),
    }
}

fn shared_headings(subcommand: &Command) -> Vec<&str> {
    let mut headings = Vec::from_iter(subcommand.get_arguments().filter_map(Arg::get_help_heading));
    headings.dedup();
    headings
}

/// Returns the list of the options under a heading of `--help`, or nothing if there are none.
fn options(subcommand: &Command, heading: Option<&str>) -> String {
    let shown = subcommand.get_arguments().filter(|it| !it.is_hide_set());
    let items: String = shown.filter(|it| it.get_help_heading() == heading).map(item).collect();
    if items.is_empty() { items } else { format!("\n{items}") }
}

fn item(option: &Arg) -> String {
    let short = option.get_short().map(|it| format!("`-{it}`, ")).unwrap_or_default();
    let help = option.get_help().expect("a help text");
    let default = match option.get_default_values() {
        [value] if option.get_action().takes_values() => {
            format!(" The default is {}.", value.display())
        }
        _ => String::new(),
    };
    format!("- {short}`{option}`: {help}.{default}\n")
}
