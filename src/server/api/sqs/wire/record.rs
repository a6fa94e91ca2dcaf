//! The result of an action, and how it is written in JSON and in XML.

use super::output::Output;

/// Named values, in their order.
#[derive(Default)]
pub(in crate::server::api::sqs) struct Record(Vec<(&'static str, Node)>);

pub(in crate::server::api::sqs) enum Node {
    Text(String),
    /// A number or a truth value. Both protocols write it alike.
    Literal(String),
    Record(Record),
    /// XML has no element for the list, but one with this name for each member.
    List(&'static str, Vec<Self>),
    /// Likewise. The second name is that of the element for a key.
    Map([&'static str; 2], Vec<(String, Self)>),
}

impl Record {
    pub(in crate::server::api::sqs) fn with(
        mut self,
        name: &'static str,
        value: impl Into<Node>,
    ) -> Self {
        self.0.push((name, value.into()));
        self
    }

    pub(in crate::server::api::sqs) fn maybe(
        mut self,
        name: &'static str,
        value: Option<impl Into<Node>>,
    ) -> Self {
        self.0.extend(value.map(|value| (name, value.into())));
        self
    }

    /// Adds a list, unless it is empty. `each` is the name of a member in XML.
    pub(in crate::server::api::sqs) fn list(
        self,
        [name, each]: [&'static str; 2],
        members: impl IntoIterator<Item = impl Into<Node>>,
    ) -> Self {
        let members: Vec<_> = members.into_iter().map(Into::into).collect();
        self.maybe(name, (!members.is_empty()).then_some(Node::List(each, members)))
    }

    /// Adds a map, unless it is empty. `each` and `key` are the names of an entry and of its key in XML.
    pub(in crate::server::api::sqs) fn map(
        self,
        [name, each, key]: [&'static str; 3],
        entries: impl IntoIterator<Item = (impl Into<String>, impl Into<Node>)>,
    ) -> Self {
        let entries: Vec<_> =
            entries.into_iter().map(|(key, it)| (key.into(), it.into())).collect();
        self.maybe(name, (!entries.is_empty()).then_some(Node::Map([each, key], entries)))
    }
}

impl Node {
    pub(super) fn write_json(self, output: &mut Output) {
        let comma = |place| if place == 0 { "" } else { "," };
        match self {
            Self::Text(text) => {
                output.markup(&["\""]);
                output.text(text);
                output.markup(&["\""]);
            }
            Self::Literal(literal) => output.markup(&[&literal]),
            Self::Record(Record(members)) => {
                output.markup(&["{"]);
                for (place, (name, value)) in members.into_iter().enumerate() {
                    output.markup(&[comma(place), "\"", name, "\":"]);
                    value.write_json(output);
                }
                output.markup(&["}"]);
            }
            Self::List(_, members) => {
                output.markup(&["["]);
                for (place, member) in members.into_iter().enumerate() {
                    output.markup(&[comma(place)]);
                    member.write_json(output);
                }
                output.markup(&["]"]);
            }
            Self::Map(_, entries) => {
                output.markup(&["{"]);
                for (place, (key, value)) in entries.into_iter().enumerate() {
                    output.markup(&[comma(place)]);
                    Self::Text(key).write_json(output);
                    output.markup(&[":"]);
                    value.write_json(output);
                }
                output.markup(&["}"]);
            }
        }
    }

    pub(super) fn write_xml(self, name: &str, output: &mut Output) {
        match self {
            Self::Text(text) | Self::Literal(text) => {
                output.markup(&["<", name, ">"]);
                output.text(text);
                output.markup(&["</", name, ">"]);
            }
            Self::Record(Record(members)) if members.is_empty() => {
                output.markup(&["<", name, "/>"])
            }
            Self::Record(Record(members)) => {
                output.markup(&["<", name, ">"]);
                members.into_iter().for_each(|(name, value)| value.write_xml(name, output));
                output.markup(&["</", name, ">"]);
            }
            Self::List(each, members) => {
                members.into_iter().for_each(|it| it.write_xml(each, output))
            }
            Self::Map([each, key_name], entries) => {
                for (key, value) in entries {
                    let entry = Record::default().with(key_name, key).with("Value", value);
                    Self::Record(entry).write_xml(each, output);
                }
            }
        }
    }
}

impl From<String> for Node {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for Node {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<u64> for Node {
    fn from(number: u64) -> Self {
        Self::Literal(number.to_string())
    }
}

impl From<bool> for Node {
    fn from(truth: bool) -> Self {
        Self::Literal(truth.to_string())
    }
}

impl From<Record> for Node {
    fn from(record: Record) -> Self {
        Self::Record(record)
    }
}
