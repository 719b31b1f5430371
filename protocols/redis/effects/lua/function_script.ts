/** A script that runs a library's code and calls one of its functions. Unlike a function, a script can be wrapped. */
import { decodeLatin1, encodeLatin1 } from "../../../../core/lib/bytes.ts";
import { luaText } from "./literals.ts";

/**
 * `name` is in lower case. `flags` is undefined if they aren't known. `prepare` is Lua code that runs before the call,
 * and finds the flags that the library has registered in `flags`. The lines of the library keep their numbers.
 */
export function functionScript(
  library: Uint8Array,
  name: string,
  flags: readonly string[] | undefined,
  prepare = "",
): Uint8Array {
  const code = decodeLatin1(library);
  return encodeLatin1(
    `${flags === undefined ? "" : `#!lua flags=${flags.join()}`}\n` +
      `local load_library=function(redis,server,...) ${code.slice(code.indexOf("\n") + 1)}\nend ` +
      "local callback,flags local library=setmetatable({register_function=function(name,given) " +
      "local all={function_name=name,callback=given} " +
      "if type(name)=='table' then for key,value in pairs(name) do all[string.lower(key)]=value end end " +
      `if string.lower(all.function_name)==${
        luaText(encodeLatin1(name))
      } then callback,flags=all.callback,all.flags or {} end ` +
      "end},{__index=redis}) load_library(library,library) " +
      `if not callback then return {err='ERR Function not found'} end ${prepare} return (callback(KEYS,ARGV))`,
  );
}

/** Rewrites the error of such a script, which has this hash, so that it looks like the function's own error. */
export function asFunctionError(error: string, hash: string, name: string): string {
  return error.replace(hash, () => name).replaceAll(/\buser_script(?=:\d)/g, "user_function");
}
