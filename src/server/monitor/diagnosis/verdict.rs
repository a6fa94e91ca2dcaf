//! Which replicas serve, whether calls are answered, and what brings the others back.

use super::answers::{Answer, told};
use super::cluster::Cluster;
use super::finding::{Finding, Severity};
use super::list;
use super::trouble::{Trouble, Troubles};
use super::words::{named, sentence};
use crate::model::text::shown_apart;
use crate::net::proto::StatusResponse;

const KIND: &str = "replicas";
/// For replicas that all have nothing. Their mounts come first: a new cluster would take jobs, and hide the old ones.
const ALL_EMPTY: &str = "If they have served before, their disks are lost or not mounted: check the mounts, and then see \
'ftqueue recover --help'. For a new cluster, run 'ftqueue init' on one of them; the ids in --cluster must count from 0 without a \
gap. Otherwise say with --endpoints where the cluster is.";

fn critical(headline: impl Into<String>, advice: impl Into<String>) -> Finding {
    Finding::new(Severity::Critical, KIND, headline, advice)
}

pub(super) fn diagnose(answers: &[Answer]) -> Finding {
    if let Some(conflict) = two_clusters(answers).or_else(|| same_id(answers)) {
        return conflict;
    }
    let Some(cluster) = Cluster::of(answers) else {
        return no_voter(answers).and(may_hang(answers));
    };
    let mut troubles = Troubles::default();
    let mut far = Vec::new();
    for (&id, status) in &cluster.told {
        match cluster.trouble_of(id) {
            Some(trouble) => troubles.add(trouble, id),
            None if status.is_none() && cluster.some_silent => far.push(id),
            None => {}
        }
    }
    let finding = match cluster.works() {
        true if troubles.is_empty() && far.is_empty() => all_well(&cluster),
        true if troubles.is_empty() => Finding::new(Severity::Warning, KIND, "Calls go on", ""),
        true => goes_on(&cluster, &troubles),
        false => stands_still(&cluster, &troubles),
    };
    let hung = may_hang(answers).filter(|_| troubles.count(Trouble::Down) > 0);
    finding.and(hung).and(other_name(answers).or_else(|| other_address(&cluster))).and((!far.is_empty()).then(|| {
        format!(
            "The other replicas hear {}, but from here there is no answer: check --endpoints and the network.",
            named(&far)
        )
    }))
}

/// The port of a process that has ended refuses connections. One that hangs keeps its port, so a second start would fail.
fn may_hang(answers: &[Answer]) -> Option<String> {
    // With TLS, the time is up before there is a connection.
    let is_late = |why: &String| why.ends_with(" in time");
    let late = answers.iter().filter(|(_, it)| it.as_ref().is_err_and(is_late));
    match &*Vec::from_iter(late.map(|(at, _)| &**at)) {
        [] => None,
        [at] => Some(format!(
            "{at} times out, so its process may hang. If it still runs, kill it first."
        )),
        all => Some(format!(
            "{} time out, so their processes may hang. First kill those that still run.",
            all.join(" and ")
        )),
    }
}

/// Lists can differ on purpose, as behind NAT. So this only speaks of the list and the address of a replica that does not get in.
fn other_address(cluster: &Cluster<'_>) -> Option<String> {
    let (hub, list) = (cluster.hub.replica, cluster.hub.configuration.as_ref()?);
    let is_out = |id| {
        cluster.told.contains_key(&id)
            && matches!(cluster.trouble_of(id), Some(Trouble::CutOff | Trouble::Behind))
    };
    cluster.told.values().flatten().find_map(|status| {
        let its = status.configuration.as_ref().filter(|it| it.number == list.number)?;
        let (own, usual) = its.places.iter().zip(&list.places).find(|(own, usual)| {
            own.replica == usual.replica
                && own.address != usual.address
                && (is_out(status.replica) || is_out(own.replica))
        })?;
        Some(format!(
            "Replica {} has the address {} for replica {}, but replica {hub} has {}. If one is a mistake, correct that --cluster. \
             A replica that does not serve can restart at once.",
            status.replica, own.address, own.replica, usual.address
        ))
    })
}

/// Two names among the replicas that are meant, with their endpoints.
fn two_names(answers: &[Answer], is_meant: fn(&StatusResponse) -> bool) -> Option<String> {
    let told = answers.iter().filter_map(|(at, answer)| Some((at, answer.as_ref().ok()?)));
    let mut named = told.filter(|(_, it)| is_meant(it) && !it.cluster_name.is_empty());
    let (here, one) = named.next()?;
    let (there, other) = named.find(|(_, it)| it.cluster_name != one.cluster_name)?;
    let [first, second] = [one, other].map(|it| shown_apart(&it.cluster_name));
    Some(format!("{first} at {here}, and {second} at {there}"))
}

/// A replica that does not serve takes no jobs, and can merely have a wrong name.
fn two_clusters(answers: &[Answer]) -> Option<Finding> {
    Some(critical(
        format!("Two clusters answer: {}", two_names(answers, |it| it.serving)?),
        "A job is stored only in the cluster that takes its call. Give all senders and workers the endpoints of one cluster. \
         If the other is left over from before a restore, export the jobs that it has got since, and stop it.",
    ))
}

fn other_name(answers: &[Answer]) -> Option<String> {
    let names = two_names(answers, |_| true)?;
    Some(format!(
        "The names of the cluster differ: {names}. Correct --endpoints or --cluster-name."
    ))
}

/// Two processes that were started as the same replica, or endpoints of two clusters with one name.
fn same_id(answers: &[Answer]) -> Option<Finding> {
    let voters = list::voters(answers);
    let told = answers.iter().filter_map(|(at, answer)| Some((at, answer.as_ref().ok()?)));
    let told: Vec<_> = told.filter(|(_, status)| !list::is_apart(status, &voters)).collect();
    told.iter().enumerate().find_map(|(place, (at, one))| {
        let same = |other: &StatusResponse| {
            other.replica == one.replica && other.incarnation != one.incarnation
        };
        let (before, _) = told[..place].iter().find(|(_, other)| same(other))?;
        Some(critical(
            format!("Two replicas with the id {} answer, at {before} and at {at}", one.replica),
            "Give each replica of a cluster an --id of its own, and name the replicas of one cluster in --endpoints.",
        ))
    })
}

fn no_voter(answers: &[Answer]) -> Finding {
    let or_say = "or say with --endpoints where the cluster is.";
    match answers {
        [(_, Ok(status))] => does_not_serve(status)
            .and(["If a cluster runs without it, ask that with 'ftqueue status --endpoints'."]),
        [(at, _)] => critical(format!("No replica answers at {at}"), format!("Start it, {or_say}")),
        _ if told(answers).next().is_some() => {
            critical("The replicas that answer belong to no cluster", ALL_EMPTY)
        }
        _ => critical("No replica answers", format!("Start them, {or_say}")),
    }
}

fn does_not_serve(status: &StatusResponse) -> Finding {
    let headline = format!("Replica {} does not serve", status.replica);
    critical(headline, format!("The reason: {}.", status.why_not))
}

fn all_well(cluster: &Cluster<'_>) -> Finding {
    let replicas = cluster.told.len();
    let all = format!("All {replicas} replicas serve");
    let ok = |headline: &str, advice: &str| Finding::new(Severity::Ok, KIND, headline, advice);
    match replicas - cluster.majority() {
        0 => ok("The only replica serves", "While it is down, no call is answered."),
        1 => ok(&all, "Calls go on if one of them fails."),
        spare => ok(&all, &format!("Calls go on if up to {spare} of them fail.")),
    }
}

/// Calls are answered, though something is the matter.
fn goes_on(cluster: &Cluster<'_>, troubles: &Troubles) -> Finding {
    let able = cluster.told.len() - troubles.replicas();
    let what_to_do = match (troubles.remedy(), able.saturating_sub(cluster.majority())) {
        (Some((remedy, _)), 0) => format!("{remedy} before another one fails."),
        (Some((remedy, _)), spare) => format!("{remedy}: {spare} more may fail."),
        (None, 0) => "Wait until all serve before you stop another one.".to_owned(),
        (None, _) => "Nothing needs to be done.".to_owned(),
    };
    // One that keeps pausing for long drops out again and again, and mostly looks like this.
    let if_it_repeats = (troubles.count(Trouble::Behind) > 0).then_some(
        "If a replica keeps falling behind, check its CPU limit, its swapping and its network, or replace it.",
    );
    let headline = format!("{}; calls go on", sentence(&troubles.matter()));
    Finding::new(Severity::Warning, KIND, headline, what_to_do).and(if_it_repeats)
}

/// No replica that answered serves.
fn stands_still(cluster: &Cluster<'_>, troubles: &Troubles) -> Finding {
    let (replicas, majority) = (cluster.told.len(), cluster.majority());
    let able = replicas - troubles.replicas();
    let (lost, new) = (troubles.count(Trouble::DiskLost), troubles.count(Trouble::New));
    if troubles.count(Trouble::OtherBackup) > 0 {
        return critical(
            "The replicas were restored from different backups; no call is answered",
            "Compare the checksums that `restore` printed. Stop the replicas that have the wrong backup, empty their data \
             directories, and restore the right one there.",
        );
    }
    if new > 0 && lost + able == 0 {
        return first_start(replicas, &troubles.clone().without(Trouble::New));
    }
    let matter = sentence(&troubles.matter());
    if lost > 0 && lost + new > replicas - majority {
        return critical(
            format!("{matter}; no call is answered"),
            "The other replicas are no majority, so nothing can be recovered from them. Try to get the lost disks back. If \
             that fails, see 'ftqueue recover --help'.",
        );
    }
    // A single replica that differs can make all others say so of themselves, until they have formed a view without it.
    if troubles.count(Trouble::Diverged) >= majority {
        return critical(
            "The replicas have different operations; no call is answered",
            "Any of them can be the one that differs, so empty no directory. If calls were answered until one started, stop \
             that one. Otherwise a majority that agrees can begin by itself within a minute. If none does, see 'ftqueue recover --help'.",
        );
    }
    let needed = majority.saturating_sub(able);
    let remedy = troubles.remedy().map(|(remedy, helps)| match needed {
        1 if helps > 1 => format!("{remedy}: one is enough."),
        2.. if helps > needed => format!("{remedy}: {needed} are enough."),
        _ => format!("{remedy}."),
    });
    let agreeing =
        "No call is answered for the moment: the replicas are agreeing on who takes part";
    let ask_again = "Ask again in a few seconds.";
    match (needed, cluster.is_partly_asked()) {
        (0, false) if troubles.is_empty() => critical(agreeing, ask_again),
        (0, false) => critical(matter, format!("{agreeing}. {ask_again}")),
        (_, false) => critical(format!("{matter}; no call is answered"), "")
            .and(remedy),
        (0, true) => does_not_serve(cluster.hub)
            .and((!troubles.is_empty()).then(|| format!("{matter}.")))
            .and(remedy)
            .and(["Another replica may know more."]),
        // From one side, a cut in the network looks like replicas that are down.
        (_, true) => critical(format!("{matter}; no call is answered here"), "")
            .and(remedy)
            .and((troubles.count(Trouble::Down) > 0).then_some(
                "If a replica runs but counts as down, check its log, and the network between the replicas (UDP).",
            ))
            .and([format!("Replica {} reports: {}.", cluster.hub.replica, cluster.hub.why_not)])
            .and(["Without a majority, jobs stay where they are, and leases stand still."]),
    }
}

/// `others` are the troubles of the replicas that are not new.
fn first_start(replicas: usize, others: &Troubles) -> Finding {
    match others.remedy() {
        Some((remedy, _)) => critical(
            format!(
                "A cluster's first start needs all {replicas} replicas, and {}",
                others.matter()
            ),
            format!("{remedy}."),
        ),
        None => critical("The cluster is starting for the first time", "Ask again in a moment."),
    }
}
