// The findings about IPNS keys and names: a key that one lost machine would take along, a record that has expired, and
// a value whose content is gone. Each kind is one finding for all the names that it concerns.
import type { Abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { eachOf } from '../../../base/parallel.ts'
import { targetOf } from '../../../content/records/name-targets.ts'
import type { Store } from '../../../content/store/open.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { Finding, IpnsCause } from '../../findings/causes.ts'
import { operationLimits } from '../../ground/limits.ts'
import { isSurelyPinned, keepingOf } from '../../ground/names/name-keeping.ts'
import type { Components } from '../../node/assemble.ts'
import { listKeys } from '../../node/ipns/key-listing.ts'
import { readersOf, type StoredKey } from '../../node/ipns/record.ts'
import { hasRecords } from '../../node/membership.ts'

interface IpnsDeps {
  components: Components
  store: Pick<Store, 'has'>
  clock: Clock
}

export async function ipnsFindings(deps: IpnsDeps, options: Abortable): Promise<Finding[]> {
  const { components, clock } = deps
  const { ledger, members, ipns } = components
  if (!hasRecords(components) || ledger.roleOf(members.self) === 'storage') return []

  const keys = acceptPartial(await listKeys(components, options))
  const values = keys.flatMap(({ label, signed }) => (signed ? { label, value: signed.value } : []))
  if (ipns.ownValue !== undefined) values.push({ label: 'self', value: ipns.ownValue })

  const affected: Record<IpnsCause, { label: string }[]> = {
    ipnsKeySingle: keys.filter((key) => !key.isExported && readerCountOf(components, key) < 2),
    ipnsExpired: keys.filter(({ signed }) => signed && signed.validUntilMs <= clock.nowMs()),
    ipnsUnkept: await withoutContent(deps, values, options),
  }

  return Object.entries(affected)
    .filter(([, items]) => items.length > 0)
    .map(([cause, items]) => ({ cause: cause as IpnsCause, labels: items.map(({ label }) => label).sort() }))
}

/** The members that can decrypt a key, whether or not they are online. */
function readerCountOf({ isAlone, ledger, members }: Components, key: StoredKey): number {
  if (isAlone) return 1

  const isJoinedAdmin = (peer: ReturnType<typeof readersOf>[number]): boolean =>
    ledger.roleOf(peer) === 'admin' && members.member(peer)?.state === 'joined'
  return readersOf(key).filter(isJoinedAdmin).length
}

/** Content that is here without a pin of its own may be inside another pin, or in a folder. */
async function withoutContent<Named extends { value: string }>(
  { components, store, clock }: IpnsDeps,
  values: readonly Named[],
  options: Abortable,
): Promise<Named[]> {
  const keepingDeps = { ...components, clock }
  const lacking: Named[] = []

  await eachOf(values, operationLimits.nameTargetsAtOnce, async (named) => {
    const root = targetOf(named.value)
    if (!root || isSurelyPinned(keepingDeps, root)) return

    const keeping = await keepingOf(keepingDeps, root, options)
    if (keeping === 'trash' || (keeping === 'unpinned' && !store.has(root))) lacking.push(named)
  })
  return lacking
}
