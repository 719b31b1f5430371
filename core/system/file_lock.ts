/** Returns false if another process has locked the file. Older runtimes, such as Deno 2.6, can only wait for it. */
export function tryLock(file: Deno.FsFile): boolean {
  if (typeof file.tryLockSync === "function") return file.tryLockSync(true);
  file.lockSync(true);
  return true;
}
