// `pin orphans`: lists the orphans on all machines that answer, and lets an admin restore or release one. An orphan is
// a copy whose record is gone; src/content/pins/reconcile/orphans.ts explains how that happens. Plain content has its
// pins in `pins`, and the encrypted content of private folders in the `vault`.

import { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import { option } from '../../../advice/option.ts'
import type { OrphanInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { advise } from '../../../base/suggestions.ts'
import { PinsError } from '../../../content/pins/errors.ts'
import { pinSetPrefix } from '../../../content/pins/pin.ts'
import type { Pins } from '../../../content/pins/pins.ts'
import type { Orphan, Ruled } from '../../../content/pins/ports.ts'
import { requireConclusive } from '../../../core/inconclusive.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { NodeError } from '../../home/errors.ts'
import type { Components } from '../../node/assemble.ts'

type Pools = Pick<Components, 'pins' | 'vault'>

export function orphansHere(components: Pools): Orphan[] {
  return allPins(components).flatMap((pins) => pins.orphansHere())
}

/**
 * Lists the orphans, after restoring or releasing one if that was asked for. Throws REF_NOT_FOUND for an unknown ID,
 * and PINS_UNREACHED if the restore or release did not take effect.
 */
export async function manageOrphans(
  components: Pools,
  folders: () => AllFolders,
  { restore, release, signal }: Abortable & { restore?: string | undefined; release?: string | undefined },
): Promise<OrphanInfo[]> {
  if (restore !== undefined && release !== undefined)
    throw new NodeError('REQUEST_INVALID', 'an orphan is either restored or released; give one of the two')

  const orphansBefore = infosOf(await askMembers(components, undefined, { signal }))
  const id = restore ?? release
  if (id === undefined) return orphansBefore

  const copies = orphansBefore.filter((orphan) => orphan.id === id)
  if (copies.length === 0)
    throw new NodeError(
      'REF_NOT_FOUND',
      advise`no reachable machine has an orphan with this ID; '${commands.pinOrphans()}' lists them`,
    )

  const action = restore === undefined ? 'release' : 'restore'
  if (action === 'release') {
    await requireUnused(components.pins, folders, { id, copies, signal })
  } else {
    const name = folderNameOf(id, copies)
    if (name !== undefined) await folders().plain.names.restore({ id, name }, { signal })
  }

  const answers = await askMembers(components, { id, action }, { signal })
  requireResolved(id, copies, answers)

  return infosOf(answers)
}

/** Throws PINS_UNREACHED unless every machine that had a copy of the orphan has answered, and none still lists it. */
function requireResolved(id: string, copiesBefore: readonly OrphanInfo[], answers: Answers): void {
  const hasAnswered = ({ peerId }: OrphanInfo): boolean => answers.some((byPeer) => byPeer.has(peerId))
  const isStillListed = infosOf(answers).some((orphan) => orphan.id === id)
  if (!isStillListed && copiesBefore.every(hasAnswered)) return

  throw new PinsError(
    'PINS_UNREACHED',
    `${id} is still an orphan, because too few members answer; try again when they are back`,
    { retryable: true },
  )
}

/** Refuses to release an orphan whose pin or folder still exists, as happens if only some of its records were lost. */
async function requireUnused(
  pins: Pins,
  folders: () => AllFolders,
  { id, copies, signal }: Abortable & { id: string; copies: readonly OrphanInfo[] },
): Promise<void> {
  let cid = copies.find((copy) => copy.cid)?.cid
  if (cid === undefined && id.startsWith(pinSetPrefix)) cid = await pins.pinOfSet(id, { signal })

  // An orphan with a CID belongs to a pin, and any other to a folder.
  const knownFolders = requireConclusive(await folders().known({ signal }))
  const pinOrFolder = cid
    ? (await pins.status(CID.parse(cid), { signal }))?.cid
    : knownFolders.find(({ ids }) => ids.includes(id))?.name

  if (pinOrFolder !== undefined)
    throw new NodeError(
      'REQUEST_INVALID',
      advise`'${pinOrFolder}' still exists and may need this orphan; use ${option('restore')} instead`,
    )
}

/** The name of the folder that an orphan belongs to. Undefined for a pin. */
function folderNameOf(id: string, copies: readonly OrphanInfo[]): string | undefined {
  if (id.startsWith(pinSetPrefix)) return undefined

  return copies.find(({ cid, label }) => !cid && label)?.label
}

function allPins({ pins, vault }: Pools): Pins[] {
  return [pins, vault()?.pins].filter((pool) => pool !== undefined)
}

type Answers = Awaited<ReturnType<Pins['orphans']>>[]

/** Lists each member's orphans. With a `ruling`, the members first restore or release that orphan. */
function askMembers(components: Pools, ruling: Ruled | undefined, options: Abortable): Promise<Answers> {
  return Promise.all(allPins(components).map((pins) => pins.orphans(ruling, options)))
}

function infosOf(answers: Answers): OrphanInfo[] {
  const infos: OrphanInfo[] = []
  for (const [peerId, orphans] of answers.flatMap((byPeer) => [...byPeer])) {
    for (const { id, cid, label, sizeBytes } of orphans) infos.push({ id, cid, label, peerId, size: sizeBytes })
  }

  return infos
}
