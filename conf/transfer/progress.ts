/** What a transfer reports while it runs, and what limits its speed. The command that runs it decides how it is shown. */
export interface Progress {
  /** The keys of the current step, and those of them that need no work. */
  total: number;
  skipped: number;
  /** Returns a remark about the current step. */
  detail: () => string | undefined;
  /** The size of a batch that the limit allows several times a second. */
  readonly batchLimit: { readonly keys: number; readonly bytes: number };

  /** Begins a step. `total` is 0 if the number of its keys is unknown. */
  begin(name: string, total?: number): void;
  /** Counts what the step has done. */
  add(keys: number, bytes: number): void;
  /** Waits for as long as the limit demands. */
  throttle(keys: number, bytes: number): Promise<void>;
  /** Does `add` and `throttle`. */
  pace(keys: number, bytes: number): Promise<void>;
  /** Reports an event. It can be passed on as a function. */
  readonly notice: (text: string) => void;
  /** Reports a line of the result. */
  print(text: string): void;
}
