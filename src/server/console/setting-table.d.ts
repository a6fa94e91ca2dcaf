// The replica makes this module from src/server/queue_settings, which explains the fields.

export interface Setting {
  name: string;
  in_policy: boolean;
  kind: "switch" | "count" | "size" | "time" | "delay" | "rate" | "queue";
  is_limit: boolean;
  label: string;
  shown: string;
  off: string;
}

export const SETTINGS: Setting[];
