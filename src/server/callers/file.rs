//! Reads the callers file. Errors give line and column and never quote the file: a token may have been pasted anywhere in it.

use std::sync::Arc;

use ring::digest::{SHA256, digest};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::access_key::AccessKey;
use super::caller::{ANONYMOUS, Caller, check_name};
use super::rights::Right;
use super::roster::Roster;
use super::token::{self, TokenHash, is_whole_token};
use crate::model::text::{hex, without_bom};

type Value<'a> = Spanned<DeValue<'a>>;

const TOKEN_PASTED: &str =
    "this is a token, but the file takes only its hash: make a new one with `ftqueue token`";

/// What is wrong at a byte of the file.
struct Mistake {
    at: usize,
    what: String,
}

fn mistake(at: usize, what: &str) -> Mistake {
    Mistake { at, what: what.to_owned() }
}

/// Reads the bytes of a callers file.
///
/// # Errors
/// The first mistake, for people. A file without callers is a mistake too: it never means "open to all".
pub(crate) fn parse(file: &[u8]) -> Result<Roster, String> {
    let bytes = without_bom(file);
    let mut roster = roster(bytes).map_err(|Mistake { at, what }| {
        let before = String::from_utf8_lossy(bytes.get(..at).unwrap_or(bytes));
        let line = 1 + before.matches('\n').count();
        let column = 1 + before.chars().rev().take_while(|char| *char != '\n').count();
        format!("line {line}, column {column}: {what}")
    })?;
    if roster.named.is_empty() && roster.anonymous.is_none() {
        return Err("it has no callers: `ftqueue token NAME` prints a section for one".to_owned());
    }
    roster.hash = hex(&digest(&SHA256, file).as_ref()[..8]);
    Ok(roster)
}

fn roster(bytes: &[u8]) -> Result<Roster, Mistake> {
    let text =
        str::from_utf8(bytes).map_err(|error| mistake(error.valid_up_to(), "this is not UTF-8"))?;
    let file = DeTable::parse(text)
        .map_err(|error| mistake(error.span().map_or(0, |span| span.start), error.message()))?;
    let mut roster = Roster::default();
    for (key, value) in file.get_ref() {
        match &**key.get_ref() {
            "callers" => {
                for (name, section) in table(value)? {
                    add_named(&mut roster, (name.span().start, name.get_ref()), table(section)?)?;
                }
            }
            ANONYMOUS => roster.anonymous = Some(Arc::new(anonymous(table(value)?)?)),
            _ => return Err(mistake(key.span().start, "expected [callers.NAME] or [anonymous]")),
        }
    }
    Ok(roster)
}

fn add_named(
    roster: &mut Roster,
    (at, name): (usize, &str),
    section: &DeTable<'_>,
) -> Result<(), Mistake> {
    check_name(name).map_err(|what| Mistake { at, what })?;
    let mut caller = Caller { name: Some(name.into()), ..Caller::default() };
    for (key, value) in section {
        match &**key.get_ref() {
            "tokens" => add_tokens(roster, &mut caller, value)?,
            "certificates" => add_certificates(roster, &mut caller, value)?,
            "access_keys" => add_access_keys(roster, &mut caller, value)?,
            right => {
                let other_keys = "tokens, certificates, access_keys";
                grant(&mut caller, (key.span().start, right), value, other_keys)?;
            }
        }
    }
    // One without credentials is no mistake: removing a caller's last token must take effect.
    roster.named.push(Arc::new(caller));
    Ok(())
}

fn anonymous(section: &DeTable<'_>) -> Result<Caller, Mistake> {
    let mut caller = Caller::default();
    for (key, value) in section {
        match &**key.get_ref() {
            "reflection" => caller.reflection = boolean(value)?,
            right => grant(&mut caller, (key.span().start, right), value, "reflection")?,
        }
    }
    Ok(caller)
}

/// Notes the tokens of the caller that is added next.
fn add_tokens(roster: &mut Roster, caller: &mut Caller, list: &Value<'_>) -> Result<(), Mistake> {
    for (at, text) in strings(list)? {
        let hash = TokenHash::parse(text).ok_or_else(|| match text.contains(token::PREFIX) {
            true => mistake(at, TOKEN_PASTED),
            false => mistake(at, "expected sha256: and 64 hexadecimal digits"),
        })?;
        if roster.tokens.insert(hash.key(), (hash, roster.named.len())).is_some() {
            return Err(mistake(at, "this hash is in the file twice"));
        }
        caller.tokens += 1;
    }
    Ok(())
}

/// The same for the names in its certificates.
fn add_certificates(
    roster: &mut Roster,
    caller: &mut Caller,
    list: &Value<'_>,
) -> Result<(), Mistake> {
    for (at, text) in strings(list)? {
        if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'*') {
            return Err(mistake(at, "expected a URI or a DNS name, without *"));
        }
        let is_uri = text.contains(':');
        let name: Box<str> = if is_uri { text.into() } else { text.to_ascii_lowercase().into() };
        if roster.certificates.insert(name.clone(), roster.named.len()).is_some() {
            return Err(mistake(at, "this name is in the file twice"));
        }
        caller.certificates.push(name);
    }
    Ok(())
}

/// The same for its access keys.
fn add_access_keys(
    roster: &mut Roster,
    caller: &mut Caller,
    list: &Value<'_>,
) -> Result<(), Mistake> {
    let expected = "expected an access key from `ftqueue token NAME --sqs`: FTQK and 16 hexadecimal digits, not the secret key";
    for (at, text) in strings(list)? {
        let key = AccessKey::parse(text).ok_or_else(|| mistake(at, expected))?;
        if roster.access_keys.insert(key.clone(), roster.named.len()).is_some() {
            return Err(mistake(at, "this access key is in the file twice"));
        }
        caller.access_keys.push(key);
    }
    Ok(())
}

fn grant(
    caller: &mut Caller,
    (at, key): (usize, &str),
    value: &Value<'_>,
    other_keys: &str,
) -> Result<(), Mistake> {
    if key == Right::Admin.name() {
        caller.admin = boolean(value)?;
        return Ok(());
    }
    if key == Right::Backup.name() {
        caller.backup = boolean(value)?;
        return Ok(());
    }
    let mut grants = Right::BY_NAME.iter().zip(&mut caller.grants);
    let Some((_, grant)) = grants.find(|(right, _)| right.name() == key) else {
        let what = format!(
            "unknown key: expected {other_keys}, push, work, read, monitor, manage, signal, publish, subscribe, backup or admin"
        );
        return Err(Mistake { at, what });
    };
    for (at, pattern) in strings(value)? {
        grant.add(pattern).map_err(|what| Mistake { at, what })?;
    }
    Ok(())
}

fn table<'a>(value: &'a Value<'a>) -> Result<&'a DeTable<'a>, Mistake> {
    let expected = || mistake(value.span().start, "expected a section, such as [callers.NAME]");
    value.get_ref().as_table().ok_or_else(expected)
}

fn boolean(value: &Value<'_>) -> Result<bool, Mistake> {
    value.get_ref().as_bool().ok_or_else(|| mistake(value.span().start, "expected true or false"))
}

/// The strings of a list, and where each begins.
fn strings<'a>(list: &'a Value<'_>) -> Result<Vec<(usize, &'a str)>, Mistake> {
    let expected = |at| mistake(at, r#"expected a list of strings, such as ["a", "7"]"#);
    let mut strings = Vec::new();
    for item in list.get_ref().as_array().ok_or_else(|| expected(list.span().start))? {
        let at = item.span().start;
        let text = item.get_ref().as_str().ok_or_else(|| expected(at))?;
        if is_whole_token(text.as_bytes()) {
            return Err(mistake(at, TOKEN_PASTED));
        }
        strings.push((at, text));
    }
    Ok(strings)
}
