// lmdb prints the stack of every failed commit with `console.error`, and has no option against it. The same error reaches the
// caller, so on a full disk the traces only bury the log. While a commit runs they are left out; all other output passes.

let commits = 0
let print = console.error

const filtered: typeof console.error = (...given) => {
  const [error] = given
  // Only lmdb's errors have the system's number as their code.
  const isTrace = given.length === 1 && error instanceof Error && 'code' in error && typeof error.code === 'number'
  if (!isTrace || commits === 0) print(...given)
}

export function withoutCommitTraces(): Disposable {
  if (commits++ === 0 && console.error !== filtered) [print, console.error] = [console.error, filtered]
  return {
    [Symbol.dispose]: () => {
      if (--commits === 0 && console.error === filtered) console.error = print
    },
  }
}
