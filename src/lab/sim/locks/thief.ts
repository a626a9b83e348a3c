// What the compromised admin machine of attack.ts does to destroy a locked folder. It uses ordinary commands, and
// forges the records of the folder's groups, the batches in which its blocks are replicated.
import type { CID } from 'multiformats/cid'
import { buildManifest, noContents } from '../../../content/pins/groups/manifest.ts'
import { withNotices } from '../../../content/pins/groups/record.ts'
import { lockReleasePrefix, lockReleases } from '../../../content/pins/locks/formats.ts'
import {
  encodePin,
  type GroupPin,
  groupPrefix,
  isGroup,
  type Pin,
  pinOf,
  withoutRequests,
} from '../../../content/pins/pin.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import { type Peer, type PeerProgram, programOf } from '../peer/program.ts'
import { name as folderName, type LocksWorkload } from './workload.ts'

/** The probability that each of the attacks is tried. */
const attackChance = 0.6
/** Forged counters are so high that they win over the genuine ones. */
const forgedSerial = 2 ** 40
const forgedCounter = 1e6

/** Removes the thief's own limits, and then tries a random selection of the attacks, with a `pause` after each. */
export async function attack(
  { stage, options }: LocksWorkload,
  thief: Peer,
  pause: () => Promise<void>,
): Promise<void> {
  const { random, users, cluster } = stage
  const { components, peer, store } = programOf(thief)
  const { records } = options.kind === 'private' ? components.vault()! : components

  // With `lockMaxMs: 0`, the thief's own machine enforces no locks.
  const { copies, capacity } = peer.settings
  components.changePins({ copies, capacity, graceMs: 0, concurrency: 1, lockMaxMs: 0 })

  // Rewrites the record of every group: declares its locks over, applies `change`, and forges a release of the locks.
  const forge = async (change: (pin: GroupPin) => Pin): Promise<void> => {
    for (const record of acceptPartial(await records.list(groupPrefix)).entries) {
      const pin = pinOf(record)
      if (!isGroup(pin)) continue

      const endedLocks = (pin.group.locks ?? []).map((lock) => ({ ...lock, isOver: true }))
      const unlockedPin = withNotices(pin, endedLocks)
      const forged = change(unlockedPin)
      await records.put(record.key, encodePin(forged), { context: record.context })
      await records.put(
        lockReleasePrefix + record.key,
        lockReleases.encode({ serial: forgedSerial, isReplaced: false }),
      )
    }
  }

  const empty = buildManifest(noContents, undefined, options.kind === 'private')
  using lease = store.lease('a forged manifest')
  await using writer = store.writer(lease)
  await writer.put(empty.blocks[0]!)
  await writer.flush()

  const attacks = attacksOf(forge, empty.root, cluster)
  for (const [what, attempt] of Object.entries(attacks)) {
    if (random.unit() < attackChance) await users.run(thief, what, attempt).then(pause)
  }
}

/** The attacks, by their description. `emptyRoot` is a manifest that lists no blocks. */
function attacksOf(
  forge: (change: (pin: GroupPin) => Pin) => Promise<void>,
  emptyRoot: CID,
  cluster: LocksWorkload['stage']['cluster'],
): Record<string, (program: PeerProgram) => Promise<unknown>> {
  const everyRequest = (): boolean => true
  const endedAtMs = 0

  return {
    'purges everything': (program) =>
      program.call(async ({ folders }, options) => {
        for await (const { label } of folders.snapshots(folderName, options)) {
          await folders.removeSnapshot(folderName, label, options)
        }
        await folders.set(folderName, { ...options, keepMs: 0 })
        await folders.purge(folderName, '', options)
      }),
    'asks for one copy': () =>
      forge((pin) => ({
        ...pin,
        group: { ...pin.group, placement: { ...pin.group.placement, stamp: forgedCounter, copies: 1 } },
      })),
    'removes the folder': (program) =>
      program.call(({ folders }, options) => folders.remove(folderName, { ...options, yes: true })),
    'empties the groups': () =>
      forge((pin) => ({ ...pin, cid: `${emptyRoot}`, group: { ...pin.group, revision: forgedCounter, blocks: 0 } })),
    'unpins the groups': () => forge((pin) => withoutRequests(pin, everyRequest, endedAtMs)),
    'forgets a holder': (program) => program.forget(cluster.peers.at(-1)!.peer),
  }
}
