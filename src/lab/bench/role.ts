// Runs a benchmark's child process from a `*-role.ts` file in this directory. The child answers commands one at a time,
// and reports an error in the field `failed`. The parent kills it when done.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { abortable } from '../../base/abort.ts'
import { sentenceOf } from '../../base/errors.ts'
import { handledElsewhere } from '../../base/failures.ts'
import { heapFlags } from '../../peer/node/heap.ts'

interface Failed {
  failed?: string
}

/** In a build, the child runs the program's bundle too: running from source takes 25 MB more than an installed peer. */
function commandOf(name: string | URL): { module: string | URL; args: string[] } {
  if (name instanceof URL) return { module: name, args: [] }

  const isSource = import.meta.filename.endsWith('.ts')
  if (isSource) return { module: join(import.meta.dirname, `${name}.ts`), args: [] }

  // The bundle is in dist/bundle. src/cli/main.ts looks for this flag.
  const launcher = join(import.meta.dirname, '../../src/cli/launch.js')
  return { module: launcher, args: ['--bench-role', name] }
}

export class Role<Command extends object, Answer extends object> implements Disposable {
  readonly #child: ChildProcess
  readonly #signal: AbortSignal
  readonly #gone: Promise<never>

  /** Forks the module `name` from this directory, or the one at a URL. */
  constructor(name: string | URL, signal: AbortSignal) {
    const { module, args } = commandOf(name)
    this.#child = fork(module, args, { serialization: 'json', execArgv: [...heapFlags] })
    this.#signal = signal
    this.#gone = once(this.#child, 'exit').then(() => {
      throw new Error('a process of the benchmark ended early')
    })
    this.#gone.catch(handledElsewhere)
  }

  get pid(): number | undefined {
    return this.#child.pid
  }

  /** Sends a command and returns the child's answer. Calls must not overlap. */
  async ask(command: Command): Promise<Answer> {
    this.#child.send(command)
    const given = await abortable(Promise.race([this.#answer(), this.#gone]), this.#signal)
    if (given.failed) throw new Error(given.failed)
    return given
  }

  async #answer(): Promise<Answer & Failed> {
    const [message] = await once(this.#child, 'message')
    return message as Answer & Failed
  }

  /** Ends the process as a crash would. */
  [Symbol.dispose](): void {
    this.#child.kill('SIGKILL')
  }
}

/** The child's side: answers each command of the parent, and exits when the parent does. */
export function answerParent<Command extends object, Answer extends object>(
  answer: (command: Command) => Promise<Answer>,
): void {
  // Exit when the channel to the parent closes, because a parent that was killed cannot stop its children.
  process.on('disconnect', () => process.exit())
  process.on('message', (command: Command) => {
    answer(command).then(
      (given) => process.send?.(given),
      (error) => process.send?.({ failed: sentenceOf(error) }),
    )
  })
}
