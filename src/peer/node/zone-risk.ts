// The protocol for asking a member whether the loss of a zone would lose any data. The member scans its disks first.
// The answer is yes or no, so it reveals no names of private folders or their files.
import type { Abortable } from '../../base/abort.ts'
import { Turns } from '../../base/turns.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { AnswerCall, Calls } from '../../core/ports.ts'
import { type Rights, requireRight } from '../../core/rights.ts'
import { flag, message, text } from '../../core/shapes.ts'
import { NodeError } from '../home/errors.ts'

export const zoneRiskProtocol = '/potluck/zone-risk/1'

/** Whether losing the zone might lose data. False only if everything was proven to be in another zone too. */
export type IsExposed = (zone: string, options: Abortable) => Promise<boolean>

const refuse = (what: string): NodeError => new NodeError('REQUEST_INVALID', `a member sent ${what}`)
const zones = message(text('zone', limits.zoneBytesMax), { refuse })
const verdicts = message(flag, { refuse })

export function answerZoneRisk(rights: Pick<Rights, 'roleOf'>, isExposed: IsExposed = async () => true): AnswerCall {
  const turns = new Turns()
  return async (request, from, options) => {
    requireRight(rights, from, 'writeRecords')
    const zone = zones.decode(request)
    return verdicts.encode(await turns.run(() => isExposed(zone, options)))
  }
}

/** Undefined if `peer` does not answer. */
export async function isExposedAt(
  calls: Calls,
  peer: PeerId,
  zone: string,
  options: Abortable & { timeoutMs: number },
): Promise<boolean | undefined> {
  try {
    return verdicts.decode(await calls.call(peer, zones.encode(zone), options))
  } catch {
    options.signal?.throwIfAborted()
    return undefined
  }
}
