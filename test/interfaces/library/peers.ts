// Creates temporary peers through the public library, and has helpers for their tests.
import { CID } from 'multiformats/cid'
import { Block, codecs } from '../../../src/core/block.ts'
import { createPeer } from '../../../src/index.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'

export const temporary = (settings = {}) => createPeer({ temporary: true, ...settings })
export const storeOf = (peer) => partsOf(peer).local.rpc.deps.store
export const idOf = (peer) => peer.identity().peerId
export const link = ({ cid }) => CID.parse(cid)

export function rawBlock(content) {
  const { cid, bytes } = Block.of(codecs.raw, Buffer.from(content))
  return { cid: CID.parse(`${cid}`), bytes }
}

export async function invited(admin, options = {}, settings = {}) {
  const peer = await temporary(settings)
  await peer.join((await admin.invite(options)).line)
  return peer
}

export async function* chunks(...items) {
  yield* items
}
