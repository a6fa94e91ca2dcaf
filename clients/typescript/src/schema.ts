// The form of the generated tables.

type Repeat = "REPEAT_SAFE" | "REPEAT_WITH_NAME" | "REPEAT_UNSAFE";
export type Field = [kind: string, form: "plain" | "optional" | "list"];

export interface Call {
  path: string;
  input: string;
  output: string;
  named: boolean;
  repeat: Repeat;
  overrides: [field: string, value: string | null, repeat: Repeat][];
}
