//! The README and the pages of the manual say what the server does.

mod readme;
mod reference;
