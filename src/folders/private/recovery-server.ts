// Sends a private folder's ciphertext to a visitor that has proven one of its recovery keys. It needs no key itself, so a storage
// machine can do it alone. Blocks that it lacks are fetched from other members, if any are left.
import type { Abortable } from '../../base/abort.ts'
import { varintBytes } from '../../base/frames.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Channel } from '../../core/ports.ts'
import type { Pins } from '../../pins/types.ts'
import type { Found, Records } from '../../records/types.ts'
import type { Ledger } from '../../rights/ledger.ts'
import { isAuthorIn } from '../../rights/state.ts'
import { folderIdOf } from '../../rights/statement.ts'
import { type RecoveryFrame, recoveryFrames } from './recovery-stream.ts'

export interface RecoveryServerDeps {
  ledger: Ledger
  records: Records
  pins: Pins
}

type Send = (frame: RecoveryFrame) => Promise<void>

/** `accept` is called once the visitor is known to be allowed. */
export async function serveRecovery(deps: RecoveryServerDeps, channel: Channel, accept: () => void): Promise<void> {
  const { ledger } = deps
  const options = { signal: channel.gone }
  const send: Send = (frame) => {
    const bytes = recoveryFrames.encode(frame)
    return channel.write([varintBytes(bytes.byteLength), bytes])
  }
  const [id, folder] = [...ledger.state.folders].find(([, { recovery }]) => recovery.has(channel.peer)) ?? []
  if (!id || !folder) return await send({ kind: 'refused', isRevoked: false })
  // The key of a lost machine stays valid: that is what it is for.
  const isRevoked = (): boolean =>
    ledger.state.folders.get(id)?.readers.get(folder.recovery.get(channel.peer)!)?.level === 'none'
  if (isRevoked()) return await send({ kind: 'refused', isRevoked: true })
  accept()
  for (const statement of ledger.all()) {
    const { content, bytes } = statement
    if (content.kind === 'share' && folderIdOf(statement) === id) await send({ kind: 'folder', statement: bytes })
    const own =
      content.kind === 'keys' && content.folder === id && content.envelopes.find(({ to }) => to === channel.peer)
    if (own) await send({ kind: 'envelope', sealed: own.sealed })
  }
  await sendRecords(deps, id, send, options)
  const sendBlock = (sealed: Uint8Array, isLast: boolean): Promise<void> => send({ kind: 'block', sealed, isLast })
  await send({ kind: 'end', absent: await deps.pins.pool.readAll(id, sendBlock, options) })
}

async function sendRecords({ records, ledger }: RecoveryServerDeps, id: string, send: Send, options: Abortable) {
  const valuesOf = ({ siblings }: Found, author?: PeerId): Uint8Array[] =>
    siblings.flatMap((one) => (one.value && one.author === (author ?? one.author) ? [one.value] : []))
  const read = async (key: string): Promise<Uint8Array[]> => valuesOf(await records.get(key, options))
  const definition = await records.get(`folder/${id}`, options)
  await send({
    kind: 'records',
    definitions: valuesOf(definition),
    retentions: await read(`folder-retention/${id}`),
    reads: await read(`folder-reads/${id}`),
    isRemoved: definition.siblings.length > 0 && valuesOf(definition).length === 0,
  })
  for (const peer of ledger.state.folders.get(id)!.readers.keys()) {
    if (!isAuthorIn(ledger.state, id, peer)) continue
    for (const sealed of valuesOf(await records.get(`folder-head/${id}/${peer}`, options), peer))
      await send({ kind: 'head', head: { peer, sealed } })
  }
}
