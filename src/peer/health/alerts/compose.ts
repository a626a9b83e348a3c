// Composes the alerts that announce a problem and that report it as resolved. Both have the same ID, so that a
// receiver can match them.
import type { PeerId } from '../../../core/peer.ts'
import { timeOf } from '../../../core/units.ts'
import type { Config } from '../../home/config.ts'
import type { MachineNames } from '../../node/machines.ts'
import type { Alert } from '../../node/observer.ts'
import type { OnlineDeps } from '../../node/online.ts'
import type { Problem } from '../problems/problem.ts'

interface ComposingDeps extends Pick<OnlineDeps, 'clock' | 'random'> {
  config: () => Config
  names: () => MachineNames
}

/** What an alert reports. It leaves the machine, so it must not name files or private folders. */
export type AlertSubject = Pick<Problem, 'peer' | 'folder' | 'what' | 'mend'> & Pick<Alert, 'kind'>

export function beginAlertFor(deps: ComposingDeps, subject: AlertSubject, self: PeerId | undefined): Alert {
  const { kind, peer, folder, what, mend } = subject
  const names = deps.names()
  const stamp = newStamp(deps)

  // Replace each peer ID in the text by the name of its machine.
  const withNames = (text: string): string => text.replace(/\b12D3KooW\w{44}\b/g, (id) => names.get(id as PeerId) ?? id)
  const isRemote = peer !== undefined && peer !== self
  const title = withNames(isRemote ? what : `on ${stamp.from}, ${what}`)
  const machine = isRemote ? (names.get(peer) ?? peer) : stamp.from

  return { event: 'begin', kind, ...stamp, title, message: `${title}; ${mend}`, machine, folder }
}

export function endAlertFor(deps: ComposingDeps, begun: Alert): Alert {
  const title = `resolved: ${begun.title}`
  return { ...begun, ...newStamp(deps), event: 'end', id: begun.id, title, message: title }
}

/** A random ID, this machine's name and the time. */
export function newStamp(deps: ComposingDeps): Pick<Alert, 'id' | 'from' | 'at'> {
  const { clock, random, config } = deps
  const at = timeOf(clock.nowMs())
  return { id: Buffer.from(random.bytes(8)).toString('hex'), from: config().name, at }
}
