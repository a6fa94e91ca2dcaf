use std::sync::Arc;

use axum::body::HttpBody as _;
use http_body_util::BodyExt as _;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

use super::*;
use crate::server::api::sqs::requests::{NamedQueue, Receive, SendBatch};
use crate::test_tools::Random;

/// A text with many of the characters that mean something in a form, in JSON or in XML.
fn any_text(random: &mut Random, longest: usize) -> String {
    let chars: Vec<_> = "ab1 .,=&+%\"\\[{<>';#\r\n\tü日😀".chars().collect();
    (0..1 + random.index(longest)).map(|_| chars[random.index(chars.len())]).collect()
}

/// A batch in JSON, and the same as a form, in any order.
fn any_batch(random: &mut Random) -> (Value, String) {
    let (mut entries, mut pairs) = (Vec::new(), Vec::new());
    for entry in 1..=1 + random.index(12) {
        let (prefix, body) =
            (format!("SendMessageBatchRequestEntry.{entry}"), any_text(random, 20));
        let mut json = json!({ "MessageBody": body });
        pairs.push((format!("{prefix}.MessageBody"), body));
        for number in 1..=random.index(3) {
            let (name, value) = (format!("{number}{}", any_text(random, 5)), any_text(random, 5));
            json["MessageAttributes"][&name] = json!({ "StringValue": value });
            pairs.push((format!("{prefix}.MessageAttribute.{number}.Name"), name));
            pairs.push((format!("{prefix}.MessageAttribute.{number}.Value.StringValue"), value));
        }
        entries.push(json);
    }
    pairs.sort_by_cached_key(|_| random.next());
    let space = ["+", "%20"][random.index(2)];
    let pair = |(name, text): &(String, String)| {
        format!("{name}={}", utf8_percent_encode(text, NON_ALPHANUMERIC)).replace("%20", space)
    };
    (json!({ "Entries": entries }), Vec::from_iter(pairs.iter().map(pair)).join("&"))
}

#[test]
fn both_protocols_read_back_what_was_written() {
    let mut random = Random::new(1);
    for _ in 0..200 {
        let (batch, form) = any_batch(&mut random);
        assert_eq!(Value::from(form::read(form.as_bytes()).unwrap()), batch, "{form}");
        assert_eq!(Value::from(json::read(batch.to_string().as_bytes()).unwrap()), batch);
    }
}

#[test]
fn junk_is_read_or_refused() {
    let mut random = Random::new(2);
    let words =
        ["Tag", "Attribute", "Entries", "Key", "Name", "Value", "1", "2", ".", ".", "=", "&"];
    for _ in 0..500 {
        let (batch, form) = any_batch(&mut random);
        let salad: String =
            (0..random.index(20)).map(|_| words[random.index(words.len())]).collect();
        let length = random.index(40);
        let (batch, form) = (batch.to_string().into_bytes(), form.into_bytes());
        for junk in
            [random.mutated(&batch), random.mutated(&form), random.bytes(length), salad.into()]
        {
            for read in [json::read(&junk), form::read(&junk)].into_iter().flatten() {
                drop(Parameters(read.clone()).read::<NamedQueue>());
                drop(Parameters(read).read::<SendBatch>());
            }
        }
    }
}

#[test]
fn the_spellings_of_clients_are_read() {
    let form = |text: &str| form::read(text.as_bytes()).map(Value::from).ok();
    assert_eq!(form("AttributeName=All&Entries="), Some(json!({ "AttributeNames": ["All"] })));
    assert_eq!(
        form("Attribute.Name=a&Attribute.Value=1"),
        Some(json!({ "Attributes": { "a": "1" } }))
    );
    assert_eq!(form("Tag.1.Key=a"), Some(json!({ "Tags": { "a": "" } })));
    for wrong in
        ["a=1&a=2", "a=1&a.b=2", "a=%ff", "Tag.1.Value=a", "TagKey.1=a&TagKey.x=b", "........"]
    {
        assert_eq!(form(wrong), None, "{wrong}");
    }
    let unset = br#"{"AttributeNames": null, "MessageAttributeNames": [], "WaitTimeSeconds": "2"}"#;
    let receive: Receive = Parameters(json::read(unset).unwrap()).read().unwrap();
    assert_eq!(receive.wait_time_seconds.unwrap().0, 2);
}

#[test]
fn many_small_values_take_little_memory() {
    let list = format!(r#"{{"a":[{}0]}}"#, "0,".repeat(100_000));
    let form: String = (0..100_000).map(|number| format!("{number}=&")).collect();
    let memory = allocation_counter::measure(|| {
        assert!(json::read(list.as_bytes()).is_err() && form::read(form.as_bytes()).is_err());
    });
    assert!(memory.bytes_max < 500_000, "{memory:?}");
    assert!(json::read(json!({ "a": "\",[{".repeat(10_000) }).to_string().as_bytes()).is_ok());
}

async fn text_of(response: Response) -> String {
    let length = response.body().size_hint().exact();
    let bytes = response.into_body().collect().await.unwrap().to_bytes();
    assert_eq!(length, Some(bytes.len() as u64));
    String::from_utf8(bytes.into()).unwrap()
}

#[tokio::test]
async fn any_text_of_an_answer_stays_text() {
    let mut random = Random::new(3);
    for longest in [10, 500, 30_000].repeat(5) {
        let text = any_text(&mut random, longest);
        let written = |protocol| {
            text_of(answer(protocol, "A", Some(Record::default().with("Body", &*text)), "1", ()))
        };
        assert_eq!(written(Protocol::Json).await, json!({ "Body": text }).to_string());
        let xml = written(Protocol::Query).await;
        let inner = xml.split_once("<Body>").unwrap().1.split_once("</Body>").unwrap().0;
        assert!(!inner.contains(['<', '\r']));
        assert_eq!(quick_xml::escape::unescape(inner).unwrap(), text);
    }
}

#[tokio::test]
async fn lists_and_maps_are_flat_in_xml() {
    let result = || {
        let record =
            Record::default().list(["Urls", "Url"], ["a", "b"]).list(["No", "No"], [0_u64; 0]);
        Some(record.map(["Tags", "Tag", "Key"], [("k\0", true)]))
    };
    let json = text_of(answer(Protocol::Json, "A", result(), "1", ())).await;
    assert_eq!(json, r#"{"Urls":["a","b"],"Tags":{"k\u0000":true}}"#);
    let xml = text_of(answer(Protocol::Query, "A", result(), "1", ())).await;
    let expected = "<AResult><Url>a</Url><Url>b</Url><Tag><Key>k\u{fffd}</Key><Value>true</Value></Tag></AResult>";
    assert!(xml.contains(expected), "{xml}");
}

#[test]
fn an_unread_answer_takes_the_memory_of_its_text_and_holds_its_budget() {
    let (length, budget, mut unread) = (200_000, Arc::new(()), None);
    let memory = allocation_counter::measure(|| {
        let result = Record::default().with("Body", "\"".repeat(length));
        unread = Some(answer(Protocol::Query, "A", Some(result), "1", Arc::clone(&budget)));
    });
    assert!(memory.bytes_current < length as i64 * 11 / 10, "{memory:?}");
    assert_eq!(Arc::strong_count(&budget), 2);
}
