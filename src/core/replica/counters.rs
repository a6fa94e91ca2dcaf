//! What a replica counts, for operators, and for the simulator to know that rare paths were taken.

use crate::core::counters::counters;

counters! {
    pub struct Counters {
        /// Datagrams that were sent, counted once per receiver.
        datagrams_sent,
        /// Datagrams that were accepted.
        datagrams_accepted,
        /// Datagrams that could not be opened or read: malformed, foreign, replayed, corrupt.
        datagrams_dropped,
        /// Datagrams dropped because they are not sealed with this cluster's key, are for another cluster, or carry this
        /// replica's id.
        datagrams_of_strangers,
        /// Datagrams dropped because they were seen before, or are too old to tell.
        datagrams_replayed,
        /// Datagrams dropped because they come from an earlier incarnation of their sender.
        datagrams_of_old_incarnations,
        /// Datagrams dropped because they come from a second replica with the id of a running one.
        datagrams_of_rivals,
        /// Datagrams whose chunks belong to another view.
        datagrams_of_other_views,
        /// Datagrams that were sent in parts, because they are too long for their path.
        datagrams_split,
        /// Probes that were sent to find out what passes to another replica.
        path_probes_sent,
        /// Heartbeats sent, counted once for all receivers.
        heartbeats_sent,
        /// Messages that this replica multicast. Each has one or more calls.
        messages_sent,
        /// Messages that arrived and were held already.
        messages_duplicate,
        /// Messages that arrived too far ahead and were dropped.
        beyond_window,
        /// Message names whose origin is no member in that incarnation.
        foreign_names,
        /// Numberings that contradict known ones: a member broke the rules.
        conflicting_numberings,
        /// Entries whose operations could not be read.
        unreadable_payloads,
        /// Sequence numbers given out.
        numbers_given,
        /// Turns that waited because numbers would have run too far ahead.
        turns_held_by_window,
        /// Messages that waited because too many earlier ones were unnumbered.
        messages_held_by_window,
        /// Missing things noticed.
        gaps_seen,
        /// NACK chunks sent.
        nacks_sent,
        /// NACK chunks received.
        nacks_received,
        /// Messages resent on request.
        messages_resent,
        /// Messages resent on request by another replica than their origin.
        messages_resent_by_third,
        /// Numberings resent on request.
        numberings_resent,
        /// Numberings resent on request by another replica than the one that gave the number.
        numberings_resent_by_third,
        /// Requests not answered because of the budget, or because the answer was just sent.
        resends_held_back,
        /// Messages of this replica resent to the member whose turn it is, because they stayed unnumbered.
        unnumbered_resent,
        /// Last numbers repeated, because no member gave out the next one.
        handovers_resent,
        /// Acks asked for, because an entry stayed undelivered.
        acks_asked_for,
        /// Fragments of long messages, entries and copies that arrived and were needed.
        fragments_taken,
        /// Fragments that were dropped: held already, no longer wanted, or at odds with their transfer.
        fragments_dropped,
        /// Fragments that were overtaken by later ones, and asked for again.
        fragments_lost,
        /// Requests for fragments that were sent.
        fragment_nacks_sent,
        /// Requests for fragments that were dropped, because this replica does not hold what they name.
        fragment_nacks_dropped,
        /// Views installed.
        views_installed,
        /// Views proposed by this replica.
        views_proposed,
        /// Those of them that it proposed because a member became slow, or steady again.
        views_proposed_for_turns,
        /// PREPAREs declined because the present view works.
        prepares_declined,
        /// Promises sent.
        promises_sent,
        /// Entries dropped because they conflict with the chosen log, or with what others delivered.
        entries_dropped,
        /// Entries fetched from others.
        entries_fetched,
        /// Entries sent to others that fetch.
        entries_sent,
        /// FETCH chunks sent.
        fetches_sent,
        /// INQUIRY chunks sent.
        inquiries_sent,
        /// Requests for pieces of what a member's storage holds.
        copy_requests_sent,
        /// Pieces of snapshots sent to others.
        copy_pieces_sent,
        /// Pieces of snapshots taken from others.
        copy_pieces_taken,
        /// Snapshots of others that replaced this replica's log.
        copies_taken,
        /// How often this replica's disk was found to be lost.
        disks_lost,
        /// How often this replica recovered from a lost disk.
        disks_recovered,
        /// Logs written again, because they could not be read back.
        logs_rewritten,
        /// Long bodies that moved from memory to a file.
        bodies_stored,
        /// Syncs that waited for a file of bodies, because too many were in memory.
        syncs_held_for_bodies,
        /// Bodies in files that were found damaged.
        bodies_damaged,
        /// Missing bodies that came from other replicas.
        bodies_fetched,
        /// Requests for a body that another replica could not answer.
        bodies_denied,
        /// Contradictions about views and logs: a member broke the rules.
        impossible_views,
        /// Calls refused because too many wait.
        calls_refused_overloaded,
        /// Calls refused because their deadline came.
        calls_overdue,
    }
}
