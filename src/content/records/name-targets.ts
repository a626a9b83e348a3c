// The content at which a name points. Names are indexed by it, so that removing a pin need not list all names.
import type { CID } from 'multiformats/cid'
import { parseRef, type Ref } from '../../core/ref.ts'
import type { Fingerprinter } from './indexed-table.ts'

export const namePrefix = 'name/'

/** Undefined if a name's value is other text. */
export function refOf(value: string): Ref | undefined {
  try {
    return parseRef(value.trim())
  } catch {
    return undefined
  }
}

/** The CID at which a name's value begins. Undefined if the value is other text. */
export function targetOf(value: string): CID | undefined {
  return refOf(value)?.root.toV1()
}

/** The content at which a name points by any of its values, each once. */
export function targetsOf({
  value,
  conflicts,
}: {
  value: string | null
  conflicts: readonly (string | null)[]
}): CID[] {
  const targets = [value, ...conflicts].flatMap((text) => (text === null ? [] : (targetOf(text) ?? [])))
  return [...new Map(targets.map((target) => [target.toString(), target])).values()]
}

/** The last 30 bits of a CID's hash. Other content may have the same fingerprint. */
export function fingerprintOf({ multihash }: CID): number {
  return multihash.bytes.subarray(-4).reduce((sum, byte) => (sum * 256 + byte) % 2 ** 30, 0)
}

export const nameFingerprints: Fingerprinter = {
  prefix: namePrefix,
  fingerprintOf(_key, value) {
    const target = targetOf(Buffer.from(value).toString())
    return target && fingerprintOf(target)
  },
}
