// Restores a printed recovery kit (a `Paper`) on a new machine after the fire of fire.ts, and judges the outcome.
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { State } from '../../../network/rights/state.ts'
import type { Judged } from '../judged.ts'
import type { FileEntry } from '../peer/dags.ts'
import { type Peer, programOf } from '../peer/program.ts'
import { privateFolder } from '../rights/workload.ts'
import { isServed, type KitsWorkload, type Paper, restoredInto } from './workload.ts'

export const checkers = {
  successIsComplete: 'a restore that succeeds has every file and version',
  validKitRestores: 'a valid kit restores after a fire',
  revokedKitIsRefused: 'a revoked kit is refused',
  lossIsReported: 'a restore that lacks something says so',
} as const

export interface StateBeforeFire {
  files: FileEntry[]
  /** The access rights, including those of the kits. */
  ledger: State
  /** True if the storage machines have every block of the folder, undamaged. */
  isHeld: boolean
}

/** Restores one kit on a new machine, and checks that the outcome is the one that the kit's access calls for. */
export async function checkRestore(
  kits: KitsWorkload,
  paper: Paper,
  before: StateBeforeFire,
  judged: Judged,
): Promise<void> {
  const { cluster, history } = kits.stage

  // The new machine has no invite and no link to the simulated network. It reaches the holders only through doors.ts.
  const fresh = cluster.add()
  fresh.invitedBy = []
  cluster.fabric.unplugged.add(fresh.machine)
  const program = await cluster.start(fresh)

  const error = await program.peer.kits.restore(paper.key, restoredInto).then(
    () => undefined,
    (error: unknown) => error,
  )
  const outcome = error ? `fails: ${sentenceOf(error)}` : 'succeeds'
  const outcomeSentence = `the kit ${paper.id} ${outcome}`
  history.event(`on ${fresh.name}, ${outcomeSentence}`)

  const kit = before.ledger.kits.values().find(({ key }) => key === paper.identity)
  const folder = program.folderOf(privateFolder)
  if (kit?.isRevoked) {
    const isRefused = codeOf(error) === 'RECOVERY_REFUSED' && !folder
    judged.check(checkers.revokedKitIsRefused, isRefused, outcomeSentence)
  }

  const kitGetsKeys = isServed(before.ledger, paper)
  if (kitGetsKeys && before.isHeld) {
    const isRestored = !error && folder !== undefined
    judged.check(checkers.validKitRestores, isRestored, outcomeSentence)
  }

  const shouldHaveFiles = folder !== undefined || kitGetsKeys
  const missingFile = shouldHaveFiles ? await firstMissingFile(kits, fresh, before.files) : undefined
  const missingSentence = `${outcomeSentence}, and ${missingFile} is missing`
  if (missingFile) judged.check(checkers.lossIsReported, error !== undefined, missingSentence)
  if (shouldHaveFiles && !error) judged.check(checkers.successIsComplete, !missingFile, missingSentence)

  await cluster.stop(fresh)
}

/** Versions are read through the peer, and current files from its user's disk. */
async function firstMissingFile(
  { machines }: KitsWorkload,
  peer: Peer,
  files: readonly FileEntry[],
): Promise<string | undefined> {
  const cidsOnDisk = new Set(machines.get(peer.name).disk.tree.values())
  for (const { path, cid, isCurrent } of files) {
    const failure = await programOf(peer).readAll(privateFolder, [{ path, cid }])
    const isUnwritten = isCurrent && !cidsOnDisk.has(`${cid}`)
    if (failure !== undefined || isUnwritten) return `${path} (${cid})`
  }
  return undefined
}
