// The protocol by which an admin asks a member which unencrypted content its links expose, before making a folder
// private. The links' URLs, and links into private folders, are never sent.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { AnswerCall, Calls } from '../../core/ports.ts'
import { type Rights, requireRight } from '../../core/rights.ts'
import { cid, list, map, maybe, message, text } from '../../core/shapes.ts'
import { times } from '../../core/times.ts'
import { NodeError } from '../home/errors.ts'

export const linkListProtocol = '/potluck/link-list/1.0.0'

export interface PlainLink {
  ref: string
  /** Undefined for an upload link. */
  shown: CID | undefined
}

const link = map('link', { ref: text('REF', limits.refCharactersMax), shown: maybe(cid('CID')) })
const lists = message(list('list of links', link, limits.linksMax), {
  refuse: (what) => new NodeError('REQUEST_INVALID', `a member sent ${what}`),
})

export function answerLinkLists(rights: Pick<Rights, 'roleOf'>, links: () => PlainLink[] = () => []): AnswerCall {
  return async (_request, from) => {
    requireRight(rights, from, 'makePrivate')
    return lists.encode(links())
  }
}

/** Asks `peer` for its links. Undefined if it does not answer. */
export async function linksAt(
  calls: Calls,
  peer: PeerId,
  { signal }: Abortable,
): Promise<readonly PlainLink[] | undefined> {
  try {
    return lists.decode(await calls.call(peer, new Uint8Array(0), { signal, timeoutMs: times.catchUpMs }))
  } catch {
    signal?.throwIfAborted()
    return undefined
  }
}
