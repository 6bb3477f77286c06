//! Parses a Rust file with syn, and keeps what the rules ask about: paths, functions and words.

use proc_macro2::{Delimiter, Ident, Span, TokenStream, TokenTree};
use syn::ext::IdentExt;
use syn::parse::discouraged::Speculative;
use syn::parse::{Parse, ParseStream, Parser};
use syn::visit::{self, Visit};
use syn::{Token, UseTree};

/// What a file names and defines, also within macros.
#[derive(Default)]
pub struct Outline {
    /// All paths in `use` declarations, and all others of at least two names.
    pub imports: Vec<Import>,
    /// The functions that have a body, including nested ones.
    pub functions: Vec<Function>,
    /// All identifiers and keywords.
    pub words: Vec<Word>,
}

/// A single path. Groups are expanded: `use a::{b, c::*}` gives `a::b` and `a::c`.
pub struct Import {
    pub path: Vec<String>,
    pub line: usize,
    /// The number of inline modules (`mod tests { … }`) that enclose the path.
    pub depth: usize,
}

/// A function and its length in lines.
pub struct Function {
    pub name: String,
    pub line: usize,
    pub lines: usize,
}

pub struct Word {
    pub text: String,
    pub line: usize,
}

impl Outline {
    pub fn of(text: &str) -> syn::Result<Outline> {
        let tokens: TokenStream = text.parse()?;
        let mut reader = Reader::default();
        reader.add_words(tokens.clone());
        reader.visit_file(&syn::parse2(tokens)?);
        Ok(reader.outline)
    }
}

#[derive(Default)]
struct Reader {
    outline: Outline,
    /// The number of inline modules that are open.
    depth: usize,
}

impl Reader {
    fn add_words(&mut self, tokens: TokenStream) {
        for token in tokens {
            match token {
                TokenTree::Group(group) => self.add_words(group.stream()),
                TokenTree::Ident(word) => self
                    .outline
                    .words
                    .push(Word { text: word.to_string(), line: line(word.span()) }),
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
        }
    }

    /// Records a path. `a::{self}` is recorded as `a`.
    fn add_import(&mut self, names: &[&Ident]) {
        let Some(last) = names.last() else { return };
        let mut path: Vec<String> = names.iter().map(ToString::to_string).collect();
        path.pop_if(|last| names.len() > 1 && last == "self");
        self.outline.imports.push(Import { path, line: line(last.span()), depth: self.depth });
    }

    fn add_use_tree(&mut self, prefix: &[&Ident], tree: &UseTree) {
        match tree {
            UseTree::Path(it) => self.add_use_tree(&[prefix, &[&it.ident]].concat(), &it.tree),
            UseTree::Name(it) => self.add_import(&[prefix, &[&it.ident]].concat()),
            UseTree::Rename(it) => self.add_import(&[prefix, &[&it.ident]].concat()),
            UseTree::Glob(_) => self.add_import(prefix),
            UseTree::Group(it) => it.items.iter().for_each(|tree| self.add_use_tree(prefix, tree)),
        }
    }

    fn add_function(&mut self, name: &Ident, closing_brace: Span) {
        let (first, last) = (line(name.span()), line(closing_brace));
        let function = Function { name: name.to_string(), line: first, lines: last - first + 1 };
        self.outline.functions.push(function);
    }

    /// Looks for paths and functions in the tokens of a macro, which may have any syntax.
    fn search(&mut self, input: ParseStream<'_>) -> syn::Result<()> {
        while !input.is_empty() {
            if input.peek(Token![use])
                && let Some(item) = try_parse(input)
            {
                self.visit_item_use(&item);
            } else if input.peek(Token![mod])
                && let Some(item) = try_parse(input)
            {
                self.visit_item_mod(&item);
            } else if input.peek(Token![pub]) {
                input.parse::<syn::Visibility>()?;
            } else if input.peek(Ident::peek_any)
                && input.peek2(Token![::])
                && let Some(path) = try_parse(input)
            {
                self.visit_expr_path(&path);
            } else {
                match input.parse()? {
                    TokenTree::Group(group) => self.visit_token_stream(&group.stream()),
                    TokenTree::Ident(word) if word == "fn" => self.search_body(&input.fork()),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Records the function of a macro whose name comes next, unless it is only declared.
    fn search_body(&mut self, input: ParseStream<'_>) {
        let Ok(name) = input.parse() else { return };
        while !input.peek(Token![;])
            && let Ok(token) = input.parse()
        {
            if let TokenTree::Group(body) = token
                && body.delimiter() == Delimiter::Brace
            {
                return self.add_function(&name, body.span_close());
            }
        }
    }
}

impl Visit<'_> for Reader {
    fn visit_use_tree(&mut self, tree: &UseTree) {
        self.add_use_tree(&[], tree);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        if path.segments.len() > 1 {
            self.add_import(&Vec::from_iter(path.segments.iter().map(|segment| &segment.ident)));
        }
        visit::visit_path(self, path);
    }

    /// The path in `pub(in crate::folder)` imports nothing.
    fn visit_visibility(&mut self, _: &syn::Visibility) {}

    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        self.depth += 1;
        visit::visit_item_mod(self, module);
        self.depth -= 1;
    }

    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        self.add_function(&function.sig.ident, function.block.brace_token.span.close());
        visit::visit_item_fn(self, function);
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        self.add_function(&function.sig.ident, function.block.brace_token.span.close());
        visit::visit_impl_item_fn(self, function);
    }

    fn visit_trait_item_fn(&mut self, function: &syn::TraitItemFn) {
        if let Some(body) = &function.default {
            self.add_function(&function.sig.ident, body.brace_token.span.close());
        }
        visit::visit_trait_item_fn(self, function);
    }

    /// Without its `$`, a variable of a macro reads as a name, and `$crate` as `crate`.
    fn visit_token_stream(&mut self, tokens: &TokenStream) {
        let is_dollar = |it: &TokenTree| matches!(it, TokenTree::Punct(it) if it.as_char() == '$');
        let tokens = tokens.clone().into_iter().filter(|token| !is_dollar(token)).collect();
        let search = |input: ParseStream<'_>| self.search(input);
        search.parse2(tokens).expect("the search skips what it cannot parse");
    }
}

/// Parses a `T`, or else leaves the input as it is.
fn try_parse<T: Parse>(input: ParseStream<'_>) -> Option<T> {
    let ahead = input.fork();
    ahead.parse().ok().inspect(|_| input.advance_to(&ahead))
}

fn line(span: Span) -> usize {
    span.start().line
}
