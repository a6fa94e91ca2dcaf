//! `SetQueue` in the model. It keeps the plain settings and each override apart, and puts them together again each time.

use std::collections::BTreeMap;

use ftqueue::testing::work::{Overrides, SettingChanges, Settings, TextChanges};

/// Settings with their dead queue.
type Values = (Settings, Option<Box<str>>);

#[derive(Clone, Default)]
pub(super) struct Layers {
    pub(super) plain: Values,
    /// By name. Only that setting counts of each.
    overrides: BTreeMap<&'static str, Values>,
}

macro_rules! settings {
    ($($name:ident: $($field:ident)*;)*) => {
        fn with(mut settings: Settings, changes: &SettingChanges) -> Settings {
            $($(settings.$field = changes.$field.unwrap_or(settings.$field);)*)*
            settings
        }

        fn given(changes: &SettingChanges) -> Vec<&'static str> {
            let all = [$($(changes.$field.map(|_| stringify!($name)),)*)*];
            all.into_iter().flatten().collect()
        }

        fn copy(name: &str, from: &Settings, to: &mut SettingChanges) {
            $(if name == stringify!($name) { $(to.$field = Some(from.$field);)* })*
        }
    };
}

settings! {
    paused: paused; lease_duration: lease; max_attempts: max_attempts caps_attempts; max_items: max_items; max_bytes: max_bytes;
    max_leased: max_leased; max_leased_per_group: max_leased_per_group; rate: max_per_period rate_period burst;
    rate_per_group: max_per_group group_period group_burst; retry_delay: retry_delay; max_retry_delay: max_retry_delay;
    retry_jitter: retry_jitter; keep_keys: keep_keys; keep_dead: keep_dead; max_age: max_age; max_idle: max_idle;
    key_window: key_window; exempt_wakes: exempt_wakes; private_results: private_results; dead_queue: trusts_dead_queue;
    keep_arguments: keep_arguments;
}

impl Layers {
    pub(super) fn set(&mut self, changes: &SettingChanges, texts: &TextChanges) {
        self.overrides.retain(|name, _| !texts.clear.names().contains(name));
        let (mut settings, dead_queue) =
            if texts.as_override { self.held() } else { self.plain.clone() };
        if changes.max_per_period.is_some() {
            (settings.rate_period, settings.burst) = (3_600, 0);
        }
        if changes.max_per_group.is_some() {
            settings.group_burst = 0;
        }
        if let Some(most) = changes.max_attempts {
            settings.caps_attempts = most == 20;
        }
        let dead_queue = texts.dead_queue.clone().or(dead_queue).filter(|it| !it.is_empty());
        let values = (with(settings, changes), dead_queue);
        if texts.as_override {
            let named = texts.dead_queue.as_ref().map(|_| "dead_queue");
            let names = given(changes).into_iter().chain(named);
            self.overrides.extend(names.map(|name| (name, values.clone())));
        } else {
            self.plain = values;
        }
    }

    pub(super) fn held(&self) -> Values {
        let mut above = SettingChanges::default();
        self.overrides.iter().for_each(|(name, (settings, _))| copy(name, settings, &mut above));
        let (_, dead_queue) = self.overrides.get("dead_queue").unwrap_or(&self.plain);
        (with(self.plain.0, &above), dead_queue.clone())
    }

    pub(super) fn overrides(&self) -> Option<Box<Overrides>> {
        let mut beneath = SettingChanges::default();
        self.overrides.keys().for_each(|name| copy(name, &self.plain.0, &mut beneath));
        let dead_queue = self.plain.1.clone().filter(|_| self.overrides.contains_key("dead_queue"));
        (!self.overrides.is_empty()).then(|| Box::new(Overrides { beneath, dead_queue }))
    }
}
