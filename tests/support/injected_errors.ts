/** Makes one call of some methods throw. It wraps their prototypes, so the product has no hooks for it. */

export class InjectedError extends TypeError {}

/** A class, and the methods to wrap. Default: all public ones. */
export type Target = readonly [type: { readonly prototype: object; readonly name: string }, ...methods: string[]];

export class InjectedErrors implements Disposable {
  /** The steps since `record`, such as `StoredLog.append` for the call and `StoredLog.append returns` for its end. */
  #steps: string[] | undefined;
  #throwsAt: (step: string, index: number) => boolean = () => false;
  /** The last step that has thrown. */
  thrown: string | undefined;
  readonly #restorers = new DisposableStack();

  /** With `onlyCalls`, a method throws only before it has done anything. */
  constructor(targets: readonly Target[], onlyCalls: readonly Target[] = []) {
    for (const target of targets) this.#wrap(target, true);
    for (const target of onlyCalls) this.#wrap(target, false);
  }
  #wrap([type, ...names]: Target, hasEnd: boolean): void {
    const members = Object.getOwnPropertyDescriptors(type.prototype);
    const isMethod = (name: string) => name !== "constructor" && typeof members[name]?.value === "function";
    for (const name of names.length > 0 ? names : Object.keys(members).filter(isMethod)) {
      if (!isMethod(name)) throw new Error(`${type.name} has no method ${name}`);
      const [method, call, pass] = [members[name]!.value, `${type.name}.${name}`, this.#pass];
      const end = `${call} returns`;
      Reflect.set(type.prototype, name, function (this: unknown, ...args: unknown[]) {
        pass(call);
        const result = method.apply(this, args);
        if (hasEnd) pass(end);
        return result;
      });
      this.#restorers.defer(() => void Reflect.set(type.prototype, name, method));
    }
  }
  readonly #pass = (step: string): void => {
    if (this.#steps === undefined || !this.#throwsAt(step, this.#steps.push(step) - 1)) return;
    throw new InjectedError(this.thrown = step);
  };

  /** Begins to count steps. Those that pass `throwsAt` throw. */
  record(throwsAt: (step: string, index: number) => boolean = () => false): void {
    [this.#steps, this.#throwsAt, this.thrown] = [[], throwsAt, undefined];
  }
  /** Like `record`. Only this occurrence of the step throws, counted from 0. */
  throwAt(step: string, occurrence: number): void {
    this.record((other) => other === step && occurrence-- === 0);
  }
  /** Returns the steps since `record`. No later one throws. */
  stop(): readonly string[] {
    const steps = this.#steps ?? [];
    this.#steps = undefined;
    return steps;
  }
  [Symbol.dispose](): void {
    this.#restorers.dispose();
  }
}
