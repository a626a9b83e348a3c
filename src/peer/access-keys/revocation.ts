// Notices when an access key stops working during a request, so that the request can be ended.
import { codeOf } from '../../base/errors.ts'
import type { AccessKeysDeps } from './deps.ts'
import { type Grant, keyLimits } from './record.ts'

/** Returns undefined if the key does not work. */
type ReadGrant = () => Promise<Grant | undefined>

/** Checks a key periodically until the result is disposed of, and calls `end` if the key has stopped working. */
export function watchRevocation(deps: AccessKeysDeps, readGrant: ReadGrant, end: () => void): Disposable {
  const { clock } = deps
  let isOver = false
  let cancelCheck: () => void
  let stopListening: (() => void) | undefined

  const scheduleCheck = (): void => {
    cancelCheck = clock.timer(keyLimits.recheckMs, () => void check())
  }
  const check = async (): Promise<void> => {
    const isWorking = await stillWorks(readGrant)
    if (isOver) return

    if (isWorking) scheduleCheck()
    else end()
  }
  const stop = (): void => {
    isOver = true
    cancelCheck()
    stopListening?.()
  }

  scheduleCheck()
  stopListening = onLeft(deps, () => {
    stop()
    end()
  })
  return { [Symbol.dispose]: stop }
}

/** A key whose record cannot be read counts as working, unless this machine has left the cluster. */
async function stillWorks(readGrant: ReadGrant): Promise<boolean> {
  try {
    return (await readGrant()) !== undefined
  } catch (error) {
    return codeOf(error) !== 'LEFT_CLUSTER'
  }
}

/**
 * Calls `listener` when this machine leaves its cluster. Requests must end then, or a running watch would report all
 * names of the cluster as removed.
 */
function onLeft(deps: AccessKeysDeps, listener: () => void): (() => void) | undefined {
  try {
    const { members } = deps.needRecords()

    return members.onChange(() => {
      if (members.member(members.self)?.state === 'left') listener()
    })
  } catch {
    // This machine is in no cluster that it could leave.
    return undefined
  }
}
