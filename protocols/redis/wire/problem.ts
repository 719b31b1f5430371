/** An expected error that a function returns in place of its result. Unlike an `Error`, it captures no stack trace. */
export class Problem {
  constructor(readonly text: string) {}
}
