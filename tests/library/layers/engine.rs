//! Keeps `ReplicationEngine` small. The limit on the length of files cannot: the methods of one
//! struct may be spread over any number of files.

use super::SOURCES;
use syn::visit::{self, Visit};

const ENGINE: &str = "ReplicationEngine";

const FIELDS_MAX: usize = 12;
const METHODS_MAX: usize = 80;
const CALLS_IN_TICK_MAX: usize = 10;

#[test]
fn the_engine_is_small() {
    let files = SOURCES.iter().filter(|file| file.path.starts_with("replication/"));
    let size = Survey::of(files.map(|file| file.text.as_str())).size();
    assert!(
        size.fields <= FIELDS_MAX
            && size.methods <= METHODS_MAX
            && size.calls_in_tick <= CALLS_IN_TICK_MAX,
        "{ENGINE} has {size:?}. Move state and rules into one of its parts"
    );
}

#[test]
fn private_methods_and_those_of_borrowers_count() {
    let engine = "
        pub struct ReplicationEngine { one: u8, two: Part }
        impl ReplicationEngine {
            pub fn tick(&mut self) { self.two.step(now()); }
            fn private(&self) {}
            #[cfg(test)] fn for_tests(&self) {}
        }
        impl Part { fn step(&self) { other() } fn tick(&self) {} }";
    let borrowers = "
        impl Reader<'_> { fn read(&self) {} }
        struct Reader<'e> { engine: &'e ReplicationEngine }
        struct Writer<'e>(&'e mut crate::ReplicationEngine);
        impl Drop for Writer<'_> { fn drop(&mut self) {} }
        #[cfg(test)] mod tests { impl ReplicationEngine { fn for_tests(&self) {} } }";
    let size = Survey::of([engine, borrowers]).size();
    assert_eq!(size, Size { fields: 2, methods: 4, calls_in_tick: 2 });
}

#[derive(Debug, PartialEq, Eq)]
struct Size {
    fields: usize,
    /// The functions of the engine and of all structs that borrow it, whether public or not.
    methods: usize,
    calls_in_tick: usize,
}

/// What some files define, apart from their tests.
#[derive(Default)]
struct Survey {
    fields: Option<usize>,
    calls_in_tick: Option<usize>,
    /// The structs that have a reference to the engine as a field.
    borrowers: Vec<String>,
    /// The name of the type, for each function in an `impl` block.
    owners: Vec<String>,
}

impl Survey {
    fn of<'t>(texts: impl IntoIterator<Item = &'t str>) -> Survey {
        let mut survey = Survey::default();
        for text in texts {
            survey.visit_file(&syn::parse_file(text).expect("Rust"));
        }
        survey
    }

    fn size(&self) -> Size {
        let counts = |owner: &&String| *owner == ENGINE || self.borrowers.contains(owner);
        Size {
            fields: self.fields.expect("the engine's struct"),
            methods: self.owners.iter().filter(counts).count(),
            calls_in_tick: self.calls_in_tick.expect("the engine's tick"),
        }
    }
}

impl Visit<'_> for Survey {
    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        if !is_for_tests(&module.attrs) {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_item_struct(&mut self, item: &syn::ItemStruct) {
        let borrows = |field: &syn::Field| match &field.ty {
            syn::Type::Reference(to) => name_of(&to.elem).is_some_and(|name| name == ENGINE),
            _ => false,
        };
        if item.ident == ENGINE {
            self.fields = Some(item.fields.len());
        } else if item.fields.iter().any(borrows) {
            self.borrowers.push(item.ident.to_string());
        }
    }

    fn visit_item_impl(&mut self, block: &syn::ItemImpl) {
        let Some(owner) = name_of(&block.self_ty) else { return };
        for item in &block.items {
            if let syn::ImplItem::Fn(function) = item
                && !is_for_tests(&block.attrs)
                && !is_for_tests(&function.attrs)
            {
                self.owners.push(owner.to_string());
                if owner == ENGINE && function.sig.ident == "tick" {
                    let mut calls = Calls(0);
                    calls.visit_block(&function.block);
                    self.calls_in_tick = Some(calls.0);
                }
            }
        }
    }
}

/// Counts the calls of functions, methods and macros.
struct Calls(usize);

impl Visit<'_> for Calls {
    fn visit_expr(&mut self, expression: &syn::Expr) {
        self.0 += usize::from(matches!(expression, syn::Expr::Call(_) | syn::Expr::MethodCall(_)));
        visit::visit_expr(self, expression);
    }

    fn visit_macro(&mut self, _: &syn::Macro) {
        self.0 += 1;
    }
}

/// The last name in the path of a type.
fn name_of(of: &syn::Type) -> Option<&syn::Ident> {
    let syn::Type::Path(of) = of else { return None };
    of.path.segments.last().map(|segment| &segment.ident)
}

fn is_for_tests(attributes: &[syn::Attribute]) -> bool {
    let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}
