// The values of the members' own IPNS names (`self`), as records. The DHT forgets a value two days after its machine has
// gone offline, but every member must know for longer what content those names count on.
import type { Abortable } from '../../../base/abort.ts'
import type { Records } from '../../../content/records/records.ts'
import type { Found } from '../../../content/records/types.ts'
import { acceptPartial, type Concluded, joinReads, mapRead, pagesBelow } from '../../../core/inconclusive.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Members } from '../../../network/members/members.ts'
import type { Ipns } from '../../../network/routing/ipns.ts'

const prefix = 'ipns-self/'

export interface MachineRecords {
  readonly members: Pick<Members, 'self' | 'standing' | 'member' | 'isForgotten'>
  readonly ipns: Pick<Ipns, 'ownValue'>
  readonly records: Records
}

interface MachineValue {
  name: PeerId
  value: string
}

/** The latest value that the machine itself has written. */
function valueIn({ key, siblings }: Found): string | undefined {
  const own = siblings.filter(({ author }) => prefix + author === key)
  const value = own.toSorted((a, b) => b.atMs - a.atMs)[0]?.value
  return value && Buffer.from(value).toString()
}

/** Brings this member's record up to date. */
export async function shareOwnValue({ members, ipns, records }: MachineRecords, options: Abortable): Promise<void> {
  if (members.standing !== 'member' || ipns.ownValue === undefined) return

  const found = acceptPartial(await records.get(prefix + members.self, options))
  const value = ipns.ownValue
  if (valueIn(found) !== value) await records.put(found.key, Buffer.from(value), { ...options, context: found.context })
}

/** The values of this machine and of the other members. */
export async function machineValues(
  { members, ipns, records }: MachineRecords,
  { signal }: Abortable,
): Promise<Concluded<MachineValue[]>> {
  const own = ipns.ownValue === undefined ? [] : [{ name: members.self, value: ipns.ownValue }]
  if (members.standing !== 'member') return own

  const valuesIn = (found: Found): MachineValue[] => {
    const name = found.key.slice(prefix.length) as PeerId
    const value = valueIn(found)
    const isGone = members.isForgotten(name) || members.member(name)?.state === 'left'
    return value === undefined || isGone || name === members.self ? [] : [{ name, value }]
  }

  const pages = pagesBelow(records, prefix, { signal })
  const others = await Array.fromAsync(pages, (page) => mapRead(page, ({ entries }) => entries.flatMap(valuesIn)))
  return joinReads([own, ...others])
}
