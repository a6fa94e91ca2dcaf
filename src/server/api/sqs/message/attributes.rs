//! Message attributes. Each is a header of the same name, so a worker that uses gRPC can read it.

use std::collections::{BTreeMap, HashMap};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest as _, Md5};

use crate::model::text::hex;
use crate::server::api::sqs::fault::{Fault, Kind, quoted};
use crate::server::api::sqs::requests::AttributeValue;
use crate::server::api::sqs::wire::{Record, is_allowed};

/// The header with the types other than `String`: a JSON object, by the attributes' names.
const TYPES: &str = "aws.types";
const STRING: &str = "String";
const MOST: usize = 10;
/// The longest name, and the longest type, in characters.
const LONGEST: usize = 256;
/// The longest header [`TYPES`] that is read, in bytes: ten names and types, with room for their escapes.
const LONGEST_TYPES: usize = MOST * 2 * (4 * LONGEST + 4);

/// The attributes of one message, by name.
#[derive(Default, PartialEq, Eq, Debug)]
pub(super) struct Attributes(BTreeMap<String, Attribute>);

#[derive(PartialEq, Eq, Debug)]
struct Attribute {
    /// `String`, `Number` or `Binary`, perhaps with a dot and a label.
    kind: String,
    value: Content,
}

#[derive(PartialEq, Eq, Debug)]
enum Content {
    Text(String),
    Binary(Vec<u8>),
}

impl Attributes {
    /// Checks what a caller has given.
    pub(super) fn read(given: BTreeMap<String, AttributeValue>) -> Result<Self, Fault> {
        if given.len() > MOST {
            return Err(Kind::InvalidParameterValue.because(format!(
                "Number of message attributes [{}] exceeds the allowed maximum [{MOST}].",
                given.len()
            )));
        }
        let read = |(name, value): (String, _)| match check_name(&name)
            .and_then(|()| Attribute::read(value))
        {
            Ok(attribute) => Ok((name, attribute)),
            Err(why) => Err(Kind::InvalidParameterValue
                .because(format!("Message (user) attribute '{}' {why}.", quoted(&name)))),
        };
        given.into_iter().map(read).collect::<Result<_, _>>().map(Self)
    }

    /// Those of an item's headers that are wanted. A header that came through gRPC is left out if XML cannot have it.
    pub(super) fn of_headers(
        headers: HashMap<String, String>,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Self {
        let types = headers.get(TYPES).filter(|types| types.len() <= LONGEST_TYPES);
        let mut types: BTreeMap<String, String> =
            types.and_then(|types| serde_json::from_str(types).ok()).unwrap_or_default();
        let attribute = |(name, text): (String, String)| {
            if !is_wanted(&name) || name.starts_with("aws.") || !is_text(&name) || !is_text(&text) {
                return None;
            }
            let kind = types.remove(&name).and_then(|kind| Some((base_type(&kind)?, kind)));
            let attribute = match kind {
                Some(("Binary", kind)) => match STANDARD.decode(&text) {
                    Ok(bytes) => Attribute { kind, value: Content::Binary(bytes) },
                    Err(_) => Attribute::string(text),
                },
                Some((_, kind)) => Attribute { kind, value: Content::Text(text) },
                None => Attribute::string(text),
            };
            Some((name, attribute))
        };
        Self(headers.into_iter().filter_map(attribute).collect())
    }

    pub(super) fn add_string(&mut self, name: &str, text: &str) {
        self.0.insert(name.to_owned(), Attribute::string(text.to_owned()));
    }

    /// What they add to the size of their message, in bytes.
    pub(super) fn size(&self) -> usize {
        self.0.iter().map(|(name, it)| name.len() + it.kind.len() + it.bytes().len()).sum()
    }

    /// The digest that some SDKs check; none if there is no attribute.
    pub(super) fn md5(&self) -> Option<String> {
        let digest = |mut md5: Md5, (name, attribute): (&String, &Attribute)| {
            let transport = if matches!(attribute.value, Content::Text(_)) { [1] } else { [2] };
            let parts: [(&[u8], _); 3] = [
                (&[], name.as_bytes()),
                (&[], attribute.kind.as_bytes()),
                (&transport, attribute.bytes()),
            ];
            for (before, part) in parts {
                md5.update(before);
                md5.update((part.len() as u32).to_be_bytes());
                md5.update(part);
            }
            md5
        };
        (!self.0.is_empty()).then(|| hex(&self.0.iter().fold(Md5::new(), digest).finalize()))
    }

    pub(super) fn into_headers(self) -> HashMap<String, String> {
        let (mut headers, mut types) = (HashMap::new(), serde_json::Map::new());
        for (name, Attribute { kind, value }) in self.0 {
            if kind != STRING {
                types.insert(name.clone(), kind.into());
            }
            headers.insert(name, value.into_text());
        }
        if !types.is_empty() {
            headers.insert(TYPES.to_owned(), serde_json::Value::from(types).to_string());
        }
        headers
    }

    pub(super) fn into_records(self) -> impl Iterator<Item = (String, Record)> {
        self.0.into_iter().map(|(name, Attribute { kind, value })| {
            let field =
                if matches!(value, Content::Text(_)) { "StringValue" } else { "BinaryValue" };
            (name, Record::default().with(field, value.into_text()).with("DataType", kind))
        })
    }
}

impl Attribute {
    fn string(text: String) -> Self {
        Self { kind: STRING.to_owned(), value: Content::Text(text) }
    }

    /// An error says what is wrong, as the end of a sentence about the attribute.
    fn read(given: AttributeValue) -> Result<Self, String> {
        let AttributeValue { data_type: kind, string_value: text, binary_value: binary, .. } =
            given;
        let base = base_type(&kind).ok_or(
            "must have the type String, Number or Binary. A dot and a label can follow, up to 256 characters in all",
        )?;
        let (own, other) = if base == "Binary" { (&binary, &text) } else { (&text, &binary) };
        if given.string_list_values.is_some() || given.binary_list_values.is_some() {
            return Err("has a list of values, which is not supported".into());
        } else if own.is_empty() {
            return Err(format!("must contain a non-empty value of type '{base}'"));
        } else if !other.is_empty() {
            return Err("must have only one of StringValue and BinaryValue".into());
        }
        let value = match base {
            "Binary" => Content::Binary(STANDARD.decode(binary).map_err(|_| "is not base64")?),
            "Number" if !is_number(&text) => return Err("must contain a number".into()),
            _ if !is_text(&text) => return Err("contains a character that is not allowed".into()),
            _ => Content::Text(text),
        };
        Ok(Self { kind, value })
    }

    fn bytes(&self) -> &[u8] {
        match &self.value {
            Content::Text(text) => text.as_bytes(),
            Content::Binary(bytes) => bytes,
        }
    }
}

impl Content {
    fn into_text(self) -> String {
        match self {
            Self::Text(text) => text,
            Self::Binary(bytes) => STANDARD.encode(bytes),
        }
    }
}

/// A type without its label; none if it is not valid.
fn base_type(kind: &str) -> Option<&'static str> {
    let is_valid = kind.chars().count() <= LONGEST && is_text(kind);
    let base = kind.split('.').next().filter(|_| is_valid)?;
    [STRING, "Number", "Binary"].into_iter().find(|known| *known == base)
}

fn is_text(text: &str) -> bool {
    !text.is_empty() && text.chars().all(is_allowed)
}

fn is_number(text: &str) -> bool {
    text.parse::<f64>().is_ok_and(f64::is_finite)
}

fn check_name(name: &str) -> Result<(), String> {
    let is_of_name = |char: char| char.is_alphanumeric() || "_-.".contains(char);
    let is_reserved =
        |first: &str| ["aws", "amazon"].iter().any(|it| it.eq_ignore_ascii_case(first));
    if name.chars().count() > LONGEST
        || !name.chars().all(is_of_name)
        || name.split('.').any(str::is_empty)
    {
        Err("must have a name of 1 to 256 letters, digits, hyphens and underscores, with single dots between them".into())
    } else if name.split_once('.').is_some_and(|(first, _)| is_reserved(first)) {
        Err("has a name that begins with 'AWS.' or 'Amazon.', which are reserved".into())
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(given: &[(&str, &str, &str)]) -> Result<Attributes, Fault> {
        let entry = |(name, kind, text): &(&str, &str, &str)| {
            let mut value =
                AttributeValue { data_type: (*kind).into(), ..AttributeValue::default() };
            let is_binary = kind.starts_with("Binary");
            *(if is_binary { &mut value.binary_value } else { &mut value.string_value }) =
                (*text).into();
            ((*name).to_owned(), value)
        };
        Attributes::read(given.iter().map(entry).collect())
    }

    #[test]
    fn the_digest_is_the_one_that_aws_gives() {
        let attributes = read(&[("Hello", "String", "There"), ("General", "String", "Kenobi")]);
        assert_eq!(attributes.unwrap().md5().unwrap(), "fca026605781cb4126a1e9044df24232");
        assert_eq!(Attributes::default().md5(), None);
    }

    #[test]
    fn attributes_come_back_from_their_headers() {
        let given =
            [("a.ø", "String", "x"), ("b", "Number.int", "-1e3"), ("c", "Binary.gz", "AP8=")];
        let mut headers = read(&given).unwrap().into_headers();
        assert_eq!(headers["c"], "AP8=");
        headers
            .extend([("empty", ""), ("bell", "\x07")].map(|(name, it)| (name.into(), it.into())));
        assert_eq!(Attributes::of_headers(headers, |_| true), read(&given).unwrap());
    }

    #[test]
    fn what_sqs_refuses_is_refused() {
        for name in ["", "aWs.a", "Amazon.a", ".a", "a.", "a..b", "a b", &"a".repeat(257)] {
            assert!(read(&[(name, "String", "x")]).is_err(), "{name}");
        }
        for (kind, text) in [
            ("", "x"),
            ("Strings", "x"),
            ("String", ""),
            ("String", "\x08"),
            ("Number", "NaN"),
            ("Binary", "?"),
        ] {
            assert!(read(&[("a", kind, text)]).is_err(), "{kind} {text}");
        }
    }
}
