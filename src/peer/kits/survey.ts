// A survey asks the *holders* named in a recovery kit, the machines that store the folders, what they have. Each sends
// its *ledger* (the signed history of roles and keys), whose signatures are verified here. It then sends every folder's
// *heads* (published states) and *groups* (lists of blocks). The survey stores nothing. `kit check` and `kit restore`
// both begin here.
import { option } from '../../advice/option.ts'
import type { KitHolder } from '../../api/kits.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { varintBytes } from '../../base/frames.ts'
import { advise } from '../../base/suggestions.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel, Signer } from '../../core/ports.ts'
import { FoldersError } from '../../folders/errors.ts'
import type { KitKey } from '../../folders/private/kit-key.ts'
import { framesOf, kitRequests, kitService, type NextFrame } from '../../folders/private/recovery-stream.ts'
import { NetError } from '../../network/p2p/errors.ts'
import { KeyRing } from '../../network/rights/keys.ts'
import { Graph } from '../../network/rights/resolve.ts'
import type { Kit, State } from '../../network/rights/state.ts'
import type { Statement } from '../../network/rights/statement.ts'
import { NodeError } from '../home/errors.ts'
import type { Visitor } from '../node/recovery.ts'
import { type Answer, foreignText, kitIn, RevokedError, readAnswer } from './survey-answer.ts'

export interface Visiting extends Abortable {
  /** The kit's ID. */
  kit: string
  visitor: Visitor
  signer: Pick<Signer, 'verify'>
  clock: Clock
  /** Asks only for folder states that a lock keeps until a date. A holder may serve those even to a revoked kit. */
  isLockedOnly?: boolean
  /** Asks the holders to check that the blocks exist on their disks. */
  isDrill?: boolean | undefined
}

export interface Survey {
  kit: Kit
  /** The ledger state, merged from all answers. */
  state: State
  statements: Statement[]
  /** The folder keys that the kit can decrypt. */
  ring: KeyRing
  answers: Answer[]
  holders: KitHolder[]
}

/**
 * The size limit of one holder's survey answer. It is far more than the ledger and heads of any household need, and
 * small enough to keep in memory.
 */
const surveyBytesMax = 256 * 1024 * 1024

/**
 * Requests `folder` from one holder. If `folder` is omitted, requests the holder's survey answer instead. Throws if
 * the holder cannot be reached, or if `read` throws.
 */
export async function ask<T>(
  { kit, visitor, isDrill, clock, signal }: Visiting,
  { address, folder }: { address: string; folder?: string },
  read: (next: NextFrame, channel: Channel) => Promise<T>,
): Promise<T> {
  const channel = await visitor.knock(address, kitService, { signal })
  try {
    const request = kitRequests.encode({ kit, folder, isDrill })
    await channel.write([varintBytes(request.byteLength), request], { signal })

    const bytesMax = folder === undefined ? surveyBytesMax : undefined
    return await read(framesOf(channel, { clock, signal, bytesMax }), channel)
  } finally {
    channel.abort(new Error('the visit has ended'))
  }
}

/** Throws RECOVERY_REFUSED for a revoked or foreign kit, and DIAL_FAILED if no holder answers. */
export async function surveyHolders(visiting: Visiting, key: KitKey, addresses: readonly string[]): Promise<Survey> {
  if (addresses.length === 0)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`this key has no address that can be used; enter the whole key, including the part after the dot, or name a machine that stores the folders with ${option('from')} HOST`,
    )

  const outcomes = await askAll(visiting, key, addresses)
  visiting.signal?.throwIfAborted()
  const { answers, failures, holders } = sortOutcomes(addresses, outcomes)

  // Fail if any holder reports the kit as revoked: those that still serve it have not received the revocation yet. If
  // only locked states are wanted, continue as long as some holder has answered.
  const revoked = failures.find((error) => error instanceof RevokedError)
  if (revoked && (!visiting.isLockedOnly || answers.length === 0)) throw revoked
  if (answers.length === 0) throw unanswered(failures, holders)

  return { ...surveyOf(visiting, key, answers), holders }
}

/**
 * Returns one outcome for each address. A holder may have several addresses. Its answer is read only from the first
 * that connects, and the others get that same answer.
 */
function askAll(
  visiting: Visiting,
  key: KitKey,
  addresses: readonly string[],
): Promise<PromiseSettledResult<Answer>[]> {
  const answerByPeer = new Map<PeerId, Promise<Answer>>()
  const askAt = (address: string): Promise<Answer> =>
    ask(visiting, { address }, (next, { peer }) => {
      if (!answerByPeer.has(peer)) answerByPeer.set(peer, readAnswer(next, { address, peer }, visiting, key))
      return answerByPeer.get(peer)!
    })

  return Promise.allSettled(addresses.map(askAt))
}

/** `answers` has each holder's answer once. `holders` says for each address who answered there, or why nobody did. */
function sortOutcomes(
  addresses: readonly string[],
  outcomes: readonly PromiseSettledResult<Answer>[],
): { answers: Answer[]; failures: unknown[]; holders: KitHolder[] } {
  const answers: Answer[] = []
  const failures: unknown[] = []
  const holders: KitHolder[] = []
  for (const [at, outcome] of outcomes.entries()) {
    const address = addresses[at]!
    if (outcome.status === 'fulfilled') {
      if (!answers.includes(outcome.value)) answers.push(outcome.value)
      holders.push({ address, peerId: outcome.value.peer })
    } else {
      failures.push(outcome.reason)
      holders.push({ address, why: whyOf(outcome.reason) })
    }
  }

  return { answers, failures, holders }
}

/** Builds a survey from only these answers. Throws RECOVERY_REFUSED for a revoked kit. */
export function surveyOf(visiting: Visiting, key: KitKey, answers: Answer[]): Omit<Survey, 'holders'> {
  const graph = new Graph()
  for (const { statements } of answers) {
    for (const statement of statements) graph.add(statement)
  }

  const kit = kitIn(graph.state, key)
  const statements = graph.statements()
  if (!kit || (kit.isRevoked && !visiting.isLockedOnly)) throw new RevokedError()

  const ring = new KeyRing(visiting.visitor.identity, visiting.visitor.envelopes)
  ring.read(statements)
  return { kit, state: graph.state, statements, ring, answers }
}

function whyOf(error: unknown): string {
  return codeOf(error) === 'PROTOCOL_UNSUPPORTED' ? foreignText : sentenceOf(error)
}

/** `ADDRESS: REASON`, or the reason alone if it already names the address. */
function failureText({ address, why = '' }: KitHolder): string {
  return why.includes(address) ? why : `${address}: ${why}`
}

function unanswered(failures: readonly unknown[], holders: readonly KitHolder[]): Error {
  const list = holders.map(failureText).join('; ')

  const isKitUnknown = failures.some((error) => whyOf(error) === foreignText)
  if (isKitUnknown)
    return new FoldersError(
      'RECOVERY_REFUSED',
      advise`no machine that answered knows this kit: the kit belongs to another cluster, the machines have been off since it was made, or the port is wrong; the default is 4101 (${list}). Name another machine with ${option('from')}`,
    )

  return new NetError(
    'DIAL_FAILED',
    advise`no machine that stores the folders could be reached (${list}). Name one with ${option('from')} HOST`,
    { retryable: true },
  )
}
