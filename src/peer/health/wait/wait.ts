// `wait` returns once a peer has finished its work. It catches up with the members, and then polls each folder and the
// pins until they are done or blocked. Nothing runs in the background between calls.

import type { FindingInfo } from '../../../api/findings.ts'
import type { Peer } from '../../../api/operations.ts'
import type { Settled, WaitOptions } from '../../../api/wait.ts'
import { withDeadline } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { formatTime } from '../../../core/units.ts'
import { requireCount } from '../../ground/folders/arguments.ts'
import { NodeError } from '../../home/errors.ts'
import { requireMember } from '../../node/membership.ts'
import { unsettled } from './checks.ts'
import type { WaitDeps } from './deps.ts'
import { LocalWait } from './local-wait.ts'
import { WaitRun } from './wait-run.ts'

type Run = Pick<WaitRun, 'run' | 'reasons'>

/** The method throws UNSETTLED, FOLDER_UNKNOWN, NO_MEMBER and NO_PEER. */
export function peerWait(deps: WaitDeps): Peer['wait'] {
  return (options = {}) =>
    deps.operations.run(options, async (signal) => {
      const settled = await waitForWork(deps, { ...options, signal })

      // Content can be unsafe even when all possible work is done, e.g. without a second machine or an off-site copy.
      const all = await deps.findings({ signal })
      const isRelevant = ({ folder }: FindingInfo): boolean =>
        options.folder === undefined || folder === undefined || settled.folders.some(({ name }) => name === folder)
      const findings = all.filter((finding) => finding.level === 'unsafe' && isRelevant(finding))

      return findings.length > 0 ? { ...settled, findings } : settled
    })
}

async function waitForWork(deps: WaitDeps, { folder, timeoutMs, ...options }: WaitOptions): Promise<Settled> {
  if (timeoutMs !== undefined) requireCount('timeoutMs', timeoutMs)
  if (folder !== undefined && typeof folder !== 'string') throw new NodeError('REQUEST_INVALID', 'folder must be text')

  const { components } = deps.needOnline()
  const isOutsideCluster = components.members.standing === 'none' && folder === undefined
  if (!isOutsideCluster) requireMember(components)

  // Wake the idle membership and store workers. Leave the directory workers idle, since `wait` does its own scans.
  deps.activities?.members.note()
  deps.activities?.store.note()

  const begin = (signal: AbortSignal): Run =>
    isOutsideCluster ? new LocalWait(deps, signal, options.onProgress) : new WaitRun(deps, signal, options.onProgress)
  return await runUntilTimeout(deps, begin, { ...options, folder, timeoutMs })
}

/** On a timeout, throws UNSETTLED with the reasons that remain. */
async function runUntilTimeout(
  deps: WaitDeps,
  begin: (signal: AbortSignal) => Run,
  { folder, timeoutMs, ...options }: WaitOptions,
): Promise<Settled> {
  const { signal: callerSignal = new AbortController().signal } = options

  // The run is created inside the deadline, whose signal it needs. It is kept here to report its reasons afterwards.
  let currentRun: Run | undefined
  const run = (signal: AbortSignal): Promise<Settled> => {
    currentRun = begin(signal)
    return currentRun.run(folder)
  }

  try {
    if (timeoutMs === undefined) return await run(callerSignal)
    return await withDeadline(deps.clock, timeoutMs, 'waiting', run, options)
  } catch (error) {
    if (!isTimeout(error, callerSignal)) throw error

    const isOwnTimeout = timeoutMs !== undefined && !callerSignal.aborted
    const headline = isOwnTimeout ? `not done after ${formatTime(timeoutMs)}` : 'not done in time'
    throw unsettled(headline, currentRun?.reasons ?? [])
  }
}

/** A timeout comes either from the caller's `AbortSignal.timeout` or from `timeoutMs`. */
function isTimeout(error: unknown, callerSignal: AbortSignal): boolean {
  if (callerSignal.aborted) return callerSignal.reason?.name === 'TimeoutError'

  return codeOf(error) === 'TIMED_OUT'
}
