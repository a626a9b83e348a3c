// lmdb's C code prints some errors to stderr, without a line end, and has no option to turn that off. This takes them out
// of the C library's buffer before they are written, and logs them. Node.js does not use that buffer for its own output,
// and flushes it when it reports a crash. It is part of the command line because the library must not change an
// application's stderr.
import { type Log, silentLog } from '../base/log.ts'
import { platform } from '../base/platform.ts'
import { systemFunction } from '../content/files/system/ffi.ts'
import { afterCommits } from '../content/store/commit-traces.ts'

/** Far more than the messages of one failed commit. What does not fit is written to stderr. */
const bufferBytes = 65_536n
/** The modes `_IOFBF` and `_IOLBF` of `setvbuf`. */
const buffering = { full: 0, lines: 1 }

const stderrBuffer = systemFunction((ffi) => {
  if (!platform.hasLinuxCalls) return undefined

  const onStream = { arguments: ['pointer'], return: 'void' } as const
  const { lib, functions } = ffi.dlopen(null, {
    malloc: { arguments: ['uint64'], return: 'pointer' },
    setvbuf: { arguments: ['pointer', 'pointer', 'int32', 'uint64'], return: 'int32' },
    __fpending: { arguments: ['pointer'], return: 'uint64' },
    __fpurge: onStream,
    flockfile: onStream,
    funlockfile: onStream,
  })
  const stream = ffi.getUint64(ffi.dlsym(lib, 'stderr'))
  // Never freed, since the stream uses it until the process ends.
  const buffer = functions.malloc(bufferBytes)

  return {
    use: (mode: number): boolean => functions.setvbuf(stream, buffer, mode, bufferBytes) === 0,
    take(): string {
      functions.flockfile(stream)
      const length = Number(functions.__fpending(stream))
      const text = length === 0 ? '' : ffi.toBuffer(buffer, length).toString()
      functions.__fpurge(stream)
      functions.funlockfile(stream)
      return text
    },
  }
})

/** Where the messages go. It is undefined until they are first taken from stderr. */
let currentLog: Log | undefined

function logPending(): void {
  const text = stderrBuffer()?.take().trim()
  if (text) currentLog?.debug(`the database library says: ${text}`)
}

/**
 * Sends such messages to `log` for the rest of the process, at level debug, since the caller of the commit gets the error
 * too. Unless `takesLines` is set, whole lines still go to stderr at once, so the last words before an abort are not lost.
 */
export function logNativeMessages(log: Log, { takesLines }: { takesLines: boolean }): void {
  const buffer = stderrBuffer()
  if (!buffer?.use(takesLines ? buffering.full : buffering.lines)) return

  if (!currentLog) {
    afterCommits(logPending)
    process.once('exit', logPending)
  }
  currentLog = log
}

/** For a command that may open a store. It reports a failed commit in its own words. */
export function discardNativeMessages(): void {
  logNativeMessages(silentLog, { takesLines: false })
}
