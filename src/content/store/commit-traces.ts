// lmdb prints the stack of every failed commit with `console.error`, and has no option to turn that off. The same error
// reaches the caller, so on a full disk the traces only bury the log. While a commit runs, this file suppresses those
// traces and lets other output through.

let commits = 0
let restore = (): void => {}

/**
 * Filters `console.error`, unless the console is frozen, and returns a function that restores it. Each filter forwards
 * to the function that it replaced, because an application may wrap or keep a filter.
 */
function filterConsole(): () => void {
  const print = console.error
  const filtered: typeof print = (...given) => {
    const [error] = given
    // Only lmdb's errors have a numeric errno as their code.
    const hasNumber = error instanceof Error && 'code' in error && typeof error.code === 'number'
    const isTrace = given.length === 1 && hasNumber && error.constructor === Error
    if (!isTrace || commits === 0) print.apply(console, given)
  }

  if (Object.isExtensible(console)) Reflect.set(console, 'error', filtered)
  return () => {
    if (console.error === filtered) console.error = print
  }
}

export function withoutCommitTraces(): Disposable {
  if (commits === 0) restore = filterConsole()
  commits++

  return {
    [Symbol.dispose]: () => {
      commits--
      if (commits === 0) restore()
    },
  }
}
