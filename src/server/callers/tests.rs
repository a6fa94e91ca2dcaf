//! The callers file and tokens with any input, and the access check against real queues.

use std::sync::Arc;

use super::*;
use crate::core::jobs::queue::{Limits, Queues};
use crate::model::operation::work::{Content, JobOp, JobReply};
use crate::model::operation::{Command, IntegerOp, Name, Operation, RequestName};
use crate::test_tools::Random;

fn caller(rights: &str) -> Arc<Caller> {
    parse(format!("[callers.it]\n{rights}").as_bytes()).unwrap().named.remove(0)
}

fn apply(queues: &mut Queues, command: impl Into<Command>) {
    queues.apply(&Operation::new(command, None)).result.unwrap();
}

fn push(queue: &str) -> JobOp {
    JobOp::Push { queue: queue.into(), items: vec![Content::new(0, Default::default(), b"")] }
}

#[test]
fn mistakes_have_a_line_and_a_column() {
    let token = new_token([7; 20]);
    let hash = TokenHash::of(token.as_bytes());
    for (file, expected) in [
        ("", "it has no callers"),
        ("# all\n[callers]\n", "it has no callers"),
        ("[caller.a]", "line 1, column 2: expected [callers.NAME]"),
        ("[callers.a]\n  psuh = []", "line 2, column 3: unknown key"),
        ("[callers.a]\n[callers.a]", "line 2, column 10: duplicate key"),
        ("[callers.a]\npush = ['ä', 7]", "line 2, column 14: expected a list of strings"),
        ("[callers.a]\npush = ['*a']", "line 2, column 9: * is allowed only at the end"),
        ("[callers.a]\npush = ['']", "line 2, column 9: the name of a queue or a topic has 1 to"),
        ("[callers.a]\nadmin = 'false'", "line 2, column 9: expected true or false"),
        ("[callers.a]\ntokens = ['TOKEN']", "line 2, column 11: this is a token"),
        ("[callers.a]\nread = ['TOKEN']", "line 2, column 9: this is a token"),
        ("[callers.a]\ntokens = ['sha256:00']", "line 2, column 11: expected sha256:"),
        ("[callers]\na.tokens=['HASH']\nb.tokens=['HASH']", "line 3, column 11: this hash is in"),
        ("[callers.a]\ncertificates = ['x', 'X']", "line 2, column 22: this name is in"),
        ("[callers.anonymous]", "line 1, column 10: this name is reserved"),
        ("[callers.'a b']", "line 1, column 10: a caller's name has"),
        ("[anonymous]\ntokens = ['HASH']", "line 2, column 1: unknown key"),
        ("[anonymous]\naccess_keys = ['ACCESS']", "line 2, column 1: unknown key"),
        ("[callers.a]\naccess_keys = ['ACCESS0']", "line 2, column 16: expected an access key"),
        (
            "[callers]\na.access_keys=['ACCESS']\nb.access_keys=['ACCESS']",
            "line 3, column 16: this access key is in",
        ),
    ] {
        let file = file.replace("ACCESS", "FTQK0123456789ABCDEF");
        let file = file.replace("TOKEN", &token).replace("HASH", &hash.to_string());
        for file in [format!("\u{feff}{}", file.replace('\n', "\r\n")), file] {
            let error = parse(file.as_bytes()).unwrap_err();
            assert!(error.starts_with(expected), "{file}: {error}");
        }
    }
}

#[test]
fn no_error_shows_a_token_wherever_it_was_pasted() {
    let token = new_token([0xab; 20]);
    let hash = TokenHash::of(token.as_bytes());
    let good =
        format!("[callers.a]\ntokens = ['{hash}']\npush = [\"é*\"] # x\n[anonymous]\nadmin = true");
    let mut random = Random::new(1);
    let mut refused = 0;
    for turn in 0..5_000 {
        let mut file =
            if turn % 2 == 0 { random.mutated(good.as_bytes()) } else { good.clone().into() };
        let at = random.index(file.len() + 1);
        file.splice(at..at, token.bytes());
        if let Err(error) = parse(&file) {
            refused += 1;
            assert!(!error.contains("ababab"), "{error}");
        }
    }
    assert!((4_000..5_000).contains(&refused), "{refused}");
    assert!(parse(format!("a = {}", "[".repeat(100_000)).as_bytes()).is_err());
}

#[test]
fn a_changed_token_is_not_whole() {
    let mut random = Random::new(2);
    for _ in 0..2_000 {
        let token = new_token(random.bytes(20).try_into().unwrap()).into_bytes();
        assert!(token.len() == 52 && is_whole_token(&token));
        let changed = random.mutated(&token);
        assert_eq!(is_whole_token(&changed), changed == token);
    }
}

#[test]
fn a_hash_must_match_beyond_its_first_bytes() {
    let [known, near] = ["0", "1"].map(|last| format!("sha256:{}{last}", "0".repeat(63)));
    let roster = parse(format!("callers.a.tokens = ['{known}']").as_bytes()).unwrap();
    assert!(roster.by_token(&TokenHash::parse(&known).unwrap()).is_some());
    assert!(roster.by_token(&TokenHash::parse(&near).unwrap()).is_none());
}

#[test]
fn a_secret_key_is_derived_in_a_fixed_way_and_is_no_access_key() {
    let key = AccessKey::new([0x01, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef]);
    assert_eq!(AccessKey::parse("FTQK0123456789ABCDEF"), Some(key.clone()));
    let secret = SqsKey::new(&std::array::from_fn(|at| at.try_into().unwrap())).secret_of(&key);
    // hmac.new(bytes(range(32)), b"FTQK0123456789ABCDEF", "sha256").hexdigest()[:40]
    assert_eq!(secret, "2b4cc11df277670671c1a660231547a466227d2e");
    let error = parse(format!("callers.a.access_keys = ['{secret}']").as_bytes()).unwrap_err();
    assert!(error.contains("not the secret key") && !error.contains(&secret[..8]), "{error}");
}

#[test]
fn request_names_belong_to_their_caller() {
    let owned = |caller: &Caller, client: &str| {
        let mut request = RequestName { client: client.into(), number: 1 };
        caller.own(&mut request);
        request.client.into_string()
    };
    // printf '\002itme' | sha256sum
    let of_it = "~f4f19563dc968d98837986e2eade7006";
    assert_eq!(owned(&caller(""), "me"), of_it);
    assert_eq!(owned(&Caller::default(), "me"), "me");
    assert_ne!(owned(&Caller::default(), of_it), of_it);
}

#[test]
fn ids_and_leases_are_judged_by_their_queue() {
    let mut queues = Queues::new(Limits::DEFAULT);
    // Each gets the next id and the next lease, from 1.
    for queue in ["own", "seen", "foreign", "deleted"] {
        apply(&mut queues, push(queue));
        apply(
            &mut queues,
            JobOp::Receive {
                queues: vec![queue.into()],
                most: 1,
                lease: None,
                extras: Default::default(),
            },
        );
    }
    apply(&mut queues, JobOp::Delete { queue: "deleted".into() });
    let caller = caller("work = ['own']\nread = ['seen']");
    let missing = |queue| Missing::on(queue, Right::Work);
    let pop: fn(i64) -> Command = |queue| IntegerOp::Pop { queue }.into();
    let ack: fn(i64) -> Command = |it| JobOp::Ack { leases: vec![1, it.cast_unsigned()] }.into();
    for (command, nothing) in [(pop, i64::MAX), (ack, 0)] {
        for (number, caught_up, expected) in [
            (1, false, Ok(())),
            (2, false, Err(Blocked::Denied(missing("seen")))),
            (3, false, Err(Blocked::Replaced(command(nothing), Some(missing("foreign"))))),
            (4, false, Ok(())),
            (5, false, Err(Blocked::Behind)),
            (5, true, Err(Blocked::Replaced(command(nothing), None))),
        ] {
            let access_check = AccessCheck { caller: caller.clone(), caught_up };
            assert_eq!(access_check.check(&command(number), &queues), expected);
        }
    }
}

#[test]
fn pages_are_cut_from_the_queues_that_the_caller_may_know() {
    fn text(random: &mut Random, least: usize, more: usize) -> String {
        (0..least + random.index(more + 1))
            .map(|_| ['-', '0', '1', '9', 'a'][random.index(5)])
            .collect()
    }
    let random = &mut Random::new(3);
    let mut queues = Queues::new(Limits::DEFAULT);
    let mut all: Vec<Name> = (0..400).map(|_| text(random, 1, 3).as_str().into()).collect();
    all.extend([i64::MIN, i64::MAX].map(Name::Label));
    all.sort();
    all.dedup();
    all.iter().for_each(|name| apply(&mut queues, push(&name.to_string())));
    for _ in 0..500 {
        let [a, b, c] = [(); 3].map(|()| text(random, 1, 1));
        let caller = caller(&format!("push = ['{a}*', '{b}']\nread = ['{c}*']"));
        let (access_check, prefix) = (AccessCheck { caller, caught_up: true }, text(random, 0, 2));
        let mut expected: Vec<_> = all.iter().map(Name::to_string).collect();
        expected.retain(|name| name.starts_with(&a) || *name == b || name.starts_with(&c));
        expected.retain(|name| name.starts_with(&prefix));
        let mut after = None;
        loop {
            let list = JobOp::ListQueues { prefix: prefix.as_str().into(), after, most: 4 };
            let checked = access_check.check(&list.into(), &queues);
            let Err(Blocked::Listed(JobReply::Queues(page, next))) = checked else {
                panic!("{checked:?}")
            };
            let names: Vec<_> = page.iter().map(|queue| queue.name.to_string()).collect();
            assert_eq!(names, expected.drain(..expected.len().min(4)).collect::<Vec<_>>());
            after = next.map(|name| name.to_string().into());
            assert_eq!(
                after.as_deref(),
                names.last().filter(|_| !expected.is_empty()).map(String::as_str)
            );
            if after.is_none() {
                break;
            }
        }
    }
}
