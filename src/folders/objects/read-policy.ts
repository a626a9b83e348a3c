// The setting for whether a bucket answers reads without a majority. Writing its record needs no majority, so that it
// can be changed even when only one machine is left.

import type { Abortable } from '../../base/abort.ts'
import { acceptPartial } from '../../core/inconclusive.ts'
import type { RecordAccess } from '../registry/records.ts'

export const readPolicies = ['strict', 'available'] as const
export type ReadPolicy = (typeof readPolicies)[number]

interface Folder {
  readonly ids: readonly string[]
  readonly records: RecordAccess
}

const prefix = 'folder-reads/'

/**
 * Reads the setting. The result is `strict` if concurrent values differ, if none is set, or if the record cannot be
 * read.
 */
export async function readPolicyOf({ ids, records }: Folder, { signal }: Abortable): Promise<ReadPolicy> {
  const found = await Promise.all(
    ids.map((id) => records.get(prefix + id, { signal }).catch(() => signal?.throwIfAborted())),
  )
  const values = found
    .flatMap((record) => acceptPartial(record)?.siblings ?? [])
    .map(({ value }) => value && Buffer.from(value).toString())
  return values.length > 0 && values.every((value) => value === 'available') ? 'available' : 'strict'
}

export async function setReadPolicy({ ids, records }: Folder, policy: ReadPolicy, options: Abortable): Promise<void> {
  for (const id of ids) {
    // `context` names the values that this write replaces. If the record cannot be read, it replaces none.
    const { context } = await records.get(prefix + id, options).then(acceptPartial, () => ({ context: 'none' }))
    await records.put(prefix + id, Buffer.from(policy), { ...options, context })
  }
}
