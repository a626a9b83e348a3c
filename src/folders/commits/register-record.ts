// Reads and writes a folder's register, the linearizable record that orders its commits. This file handles the encoding
// and checks the authors; register.ts decides the content.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { advise } from '../../base/suggestions.ts'
import { RecordsError } from '../../content/records/errors.ts'
import type { Records } from '../../content/records/records.ts'
import type { Found, PutOptions } from '../../content/records/types.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import type { PeerId } from '../../core/peer.ts'
import { emptyRegister, joinRegisters, type Register, registerPrefix, registers } from './register.ts'

export interface Read {
  register: Register
  version: string
}

export type WriteOptions = Pick<PutOptions, 'signal' | 'onChosen' | 'onOutvoted' | 'mayReturnChosen'>

export interface RegisterDeps {
  records: Pick<Records, 'get' | 'put' | 'watch' | 'votes'>
  /** True for a machine whose states of this folder are merged. */
  isAuthor: (id: string, peer: PeerId) => boolean
}

/** A linearizable read. Throws QUORUM_UNAVAILABLE. */
export async function readRegister(deps: RegisterDeps, id: string, { signal }: Abortable): Promise<Read> {
  const found = acceptPartial(await deps.records.get(registerPrefix + id, { strict: true, signal }))
  if (found.stale) {
    const { votes } = deps.records
    const reason = found.refusal ?? votes.advise(votes.status().absent)
    throw new RecordsError('QUORUM_UNAVAILABLE', advise`the folder's latest state cannot be confirmed: ${reason}`, {
      retryable: true,
    })
  }

  return { register: registerIn(deps, found), version: found.context }
}

/** A compare-and-set. Throws VERSION_MISMATCH (nothing was written) or QUORUM_UNAVAILABLE (the outcome is unknown). */
export async function writeRegister(deps: RegisterDeps, id: string, next: Read, given: WriteOptions): Promise<Read> {
  const options = { ...given, ifVersion: next.version }
  const { version } = await deps.records.put(registerPrefix + id, registers.encode(next.register), options)
  return { register: next.register, version }
}

/**
 * True if the register lists a manifest. It searches the bytes, because decoding hundreds of CIDs for each commit costs
 * more than staging it.
 */
export function mentions(
  { isAuthor }: Pick<RegisterDeps, 'isAuthor'>,
  { key, siblings }: Found,
  manifest: CID,
): boolean {
  return siblings.some(
    ({ value, author }) =>
      value !== undefined &&
      Buffer.from(value.buffer, value.byteOffset, value.byteLength).indexOf(manifest.bytes) >= 0 &&
      isAuthor(key.slice(registerPrefix.length), author),
  )
}

/**
 * Decodes the register, ignoring malformed values and unauthorized authors: any member can write the record, and must
 * not be able to block the folder that way.
 */
export function registerIn({ isAuthor }: Pick<RegisterDeps, 'isAuthor'>, { key, winner, siblings }: Found): Register {
  if (!winner) return emptyRegister

  const id = key.slice(registerPrefix.length)
  const values: Register[] = []
  for (const { value, author } of siblings) {
    try {
      if (value && isAuthor(id, author)) values.push(registers.decode(value))
    } catch {
      // A malformed value is ignored.
    }
  }

  return values.length > 0 ? values.reduce(joinRegisters) : emptyRegister
}
