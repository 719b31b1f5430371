// TypeScript doesn't know source phase imports yet (https://github.com/tc39/proposal-source-phase-imports).
import source module from "lua5.1.wasm";
export default module;
