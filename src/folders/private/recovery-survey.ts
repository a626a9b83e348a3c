// Sends a *survey* to a visitor with a recovery kit: what this machine holds of each folder, without the content.
// It begins with the *statements* of the ledger, the signed history of the cluster's readers and keys.

import type { CID } from 'multiformats/cid'
import { chunksOf } from '../../base/parallel.ts'
import type { Drill } from '../../content/pins/types.ts'
import type { Channel } from '../../core/ports.ts'
import { privateLimits } from './limits.ts'
import { lockedFolderIds, type RecoveryServerDeps } from './recovery-deps.ts'
import { send, sendLabels, sendRecords } from './recovery-sender.ts'

interface Survey {
  /** The folders to report on, and those of them that the visitor's kit can decrypt. */
  ids: readonly string[]
  idsOpenedByKit: ReadonlySet<string>
  /** A drill also checks that the blocks exist, and verifies a sample. */
  isDrill: boolean | undefined
}

/** Sends the ledger, and then what this machine holds of each folder. */
export async function sendSurvey(deps: RecoveryServerDeps, channel: Channel, survey: Survey): Promise<void> {
  const options = { signal: channel.gone }
  const statements = [...deps.ledger.all()]
  for (const { bytes } of statements) await send(channel, { kind: 'statement', statement: bytes })

  // Send a statement again, so that the visitor does not time out. The repetition changes nothing.
  const keepAlive = (): Promise<void> => send(channel, { kind: 'statement', statement: statements[0]!.bytes })
  const confirm = async (blocks: readonly CID[]): Promise<void> => {
    for (const batch of chunksOf(blocks, privateLimits.drillBlocks)) {
      await deps.folders?.deps.store.confirm(batch, options)
      await keepAlive()
    }
  }

  for (const id of survey.ids) {
    const isOpenedByKit = survey.idsOpenedByKit.has(id)
    const ungrouped = isOpenedByKit ? await sendRecords(deps, channel, id, options) : undefined
    if (ungrouped) {
      const labels = await ungrouped.labels(ungrouped.state, options)
      await sendLabels(deps, channel, labels)
    }

    const isDrilled = survey.isDrill && isOpenedByKit
    await sendHolding(deps, channel, id, isDrilled ? { confirm, keepAlive } : undefined)
  }

  // Computing the labels may have created a folder key, so send the statements that were added meanwhile.
  const sentStatements = new Set(statements)
  for (const statement of deps.ledger.all()) {
    if (!sentStatements.has(statement)) await send(channel, { kind: 'statement', statement: statement.bytes })
  }
  await send(channel, { kind: 'end', absent: 0 })
}

/** Sends which of a folder's groups this machine holds. */
async function sendHolding(
  deps: RecoveryServerDeps,
  channel: Channel,
  id: string,
  drill: Drill | undefined,
): Promise<void> {
  const held = deps.isMember
    ? await deps.pins.pool.survey(id, { signal: channel.gone, drill })
    : { groups: [], keyIds: [], hasTrash: false, hasGaps: false }
  if (deps.isLettingGo) {
    for (const group of held.groups) group.isHeld = false
  }

  await send(channel, { kind: 'holding', folder: id, hasLocks: lockedFolderIds(deps).includes(id), ...held })
}
