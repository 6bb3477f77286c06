//! Flags, configuration files, and changes of directives at run time.

mod live_config;
mod renamed_commands;
mod slips;
mod startup;
mod stock_configuration;
