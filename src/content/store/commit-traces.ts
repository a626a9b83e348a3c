// lmdb prints the stack of every failed commit with `console.error`, and has no option to turn that off. The same error
// reaches the caller, so on a full disk the traces only bury the log. While a commit runs, this file suppresses those
// traces and lets other output through.

let runningCommits = 0
let restore = (): void => {}
let onCommitEnded = (): void => {}

/** Sets the function that runs after each commit of this process, to deal with what lmdb's C code has printed. */
export function afterCommits(listener: () => void): void {
  onCommitEnded = listener
}

/**
 * Filters `console.error`, unless the console is frozen, and returns a function that restores it. Each filter forwards
 * to the function that it replaced, because an application may wrap or keep a filter.
 */
function filterConsole(): () => void {
  const print = console.error
  const filtered: typeof print = (...args) => {
    const [error] = args
    // Only lmdb's errors have a numeric errno as their code.
    const hasNumber = error instanceof Error && 'code' in error && typeof error.code === 'number'
    const isTrace = args.length === 1 && hasNumber && error.constructor === Error
    if (!isTrace || runningCommits === 0) print.apply(console, args)
  }

  if (Object.isExtensible(console)) Reflect.set(console, 'error', filtered)
  return () => {
    if (console.error === filtered) console.error = print
  }
}

export function withoutCommitTraces(): Disposable {
  if (runningCommits === 0) restore = filterConsole()
  runningCommits++

  return {
    [Symbol.dispose]: () => {
      runningCommits--
      if (runningCommits === 0) restore()
      onCommitEnded()
    },
  }
}
