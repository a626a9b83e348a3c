// The two uses of a recovery kit, the printed page that restores private folders. Both begin with a *survey*, which
// asks the *holders* (the machines that store the folders) what they have. A drill (`kit check`) stops there. A restore
// downloads each folder, with the same procedure as for a folder's recovery key.

import { join } from 'node:path'
import * as commands from '../../advice/commands.ts'
import type { FindingInfo } from '../../api/findings.ts'
import type { KitChecked, KitRestored } from '../../api/kits.ts'
import type { LongOptions } from '../../api/operation.ts'
import type { Abortable } from '../../base/abort.ts'
import { CodedError, sentenceOf } from '../../base/errors.ts'
import { acceptPartial, requireConclusive } from '../../core/inconclusive.ts'
import { isRendezvous, underSetting } from '../../core/rendezvous.ts'
import { FoldersError } from '../../folders/errors.ts'
import { type KitKey, parseKitKey } from '../../folders/private/kit-key.ts'
import { recoveredAt, recoverFolder } from '../../folders/private/recovery.ts'
import { seedOf } from '../../folders/private/recovery-key.ts'
import type { Source } from '../../folders/private/recovery-types.ts'
import { unpackAddress } from '../../network/p2p/packed-address.ts'
import { typedAddress } from '../../network/p2p/typed-address.ts'
import { foldersAwaiting, isOrphaned } from '../../network/rights/kits.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import { type Config, readSettings } from '../home/config.ts'
import { NodeError } from '../home/errors.ts'
import type { OnlineDeps } from '../node/online.ts'
import { type BarrierDeps, publishPending } from '../operations/barrier.ts'
import { type AccessDeps, ownRecoveryKey } from '../operations/folders/access.ts'
import { requireFlag, requireTime } from '../operations/folders/arguments.ts'
import { outdatedReasons, writtenOut } from '../operations/folders/recovered.ts'
import { leftOutTexts, lossReasons, recoveredText, trashText } from '../operations/folders/recovered-text.ts'
import { type Contents, contentsOf } from './contents.ts'
import { lostInDrill, problemsWithout, publishedHere } from './drill.ts'
import type { KitFolder } from './kit-folder.ts'
import { silentAddresses } from './silent.ts'
import { ask, type Survey, surveyHolders, surveyOf, type Visiting } from './survey.ts'

export interface KitsDeps extends AccessDeps, BarrierDeps, Pick<OnlineDeps, 'home' | 'flags'> {
  config: () => Config
  findings: (options: Abortable) => Promise<FindingInfo[]>
}

type Options = Pick<Source, 'atMs'> & LongOptions & { from?: string | undefined; trash?: boolean | undefined }

interface SurveyedKit {
  key: KitKey
  /** What is needed to contact the holders again. */
  visiting: Visiting
  survey: Survey
  /** The kit's folders, as the survey shows them. */
  contents: Contents
}

/** The most addresses that are dialed for one kit. `kit create` writes fewer. */
const addressesMax = 64

async function surveyWithKey(
  deps: KitsDeps,
  typedKey: string,
  { atMs, from, isDrill, signal, onProgress }: Options & Pick<Visiting, 'isDrill'>,
): Promise<SurveyedKit> {
  const { environment, needOnline, clock } = deps
  const key = parseKitKey(String(typedKey))

  const givenAddresses = from === undefined ? [] : [typedAddress(String(from))]
  const keyAddresses = key.addresses.flatMap((bytes) => unpackAddress(bytes) ?? [])
  const allAddresses = [...givenAddresses, ...keyAddresses]
  const rendezvous = await chosenRendezvous(deps)
  // The `rendezvous` setting may drop or redirect the addresses that lead through the rendezvous.
  const addresses = [...new Set(underSetting(allAddresses, rendezvous))]

  const visiting = {
    kit: key.id,
    isLockedOnly: atMs !== undefined,
    isDrill,
    visitor: environment.visitor(deps, seedOf(key)),
    signer: needOnline().host.signer,
    clock,
    signal,
  }

  onProgress?.({ phase: 'dialing', done: 0, unit: 'peers', note: 'contacting the machines that store the folders' })
  const survey = await surveyHolders(visiting, key, addresses.slice(0, addressesMax)).catch((error: unknown) => {
    const isRendezvousOff = allAddresses.some(isRendezvous) && !addresses.some(isRendezvous)
    if (error instanceof CodedError && isRendezvousOff)
      error.message += `. The kit also has addresses at the rendezvous, which is off here: see '${commands.configRendezvous()}'`
    throw error
  })

  return { key, visiting, survey, contents: contentsOf(survey, clock.nowMs(), visiting) }
}

/** The `rendezvous` setting, or undefined if the user has not set it. Only the settings file tells 'off' from unset. */
async function chosenRendezvous({ config, flags, home }: KitsDeps): Promise<string | undefined> {
  const { rendezvous } = config()
  if (rendezvous !== 'off' || flags?.rendezvous !== undefined) return rendezvous

  const settings = await readSettings(home)
  return settings.rendezvous
}

/**
 * Runs a drill. Throws RECOVERY_INCOMPLETE unless everything could be restored from the holders that answer and that
 * the drill does not assume lost.
 */
export async function checkKit(
  deps: KitsDeps,
  typedKey: string,
  options: Options & { signal: AbortSignal },
): Promise<KitChecked> {
  // Reject a mistyped key before the folders are scanned.
  parseKitKey(String(typedKey))

  // Publish this machine's changes first, so that the holders can have them. Returns findings about those left out.
  const omittedChanges = await publishPending(deps, deps.needOnline().folders, { ...options, isPrivateOnly: true })
  const statesBeforeSurvey = publishedHere(deps.needOnline())
  const surveyed = await surveyWithKey(deps, typedKey, { ...options, isDrill: true })
  const { key, survey, contents } = surveyed
  const { id } = key
  const { folders, others } = contents

  // Repeat the evaluation with only the holders that would survive the loss of this machine.
  const lostPeers = lostInDrill(deps.needOnline(), survey.answers)
  const survivingContents = contentsWithout(deps, surveyed, lostPeers)

  // A folder may have changed during the survey, so the holders are up to date if they have either of its two states.
  const statesAfterSurvey = publishedHere(deps.needOnline())
  const problems = problemsWithout(contents, survivingContents, [statesBeforeSurvey, statesAfterSurvey])

  const assumesLoss = lostPeers.length > 0
  const findings = assumesLoss ? await deps.findings(options) : []
  // Fail the drill if the off-site copy has ended, since all remaining machines could then be lost together.
  for (const { cause, message, mend } of findings) {
    if (cause === 'offSiteEnded') problems.push(`${message}; ${mend}`)
  }

  const awaitsConfirmation = needsConfirmation(survey)
  if (problems.length > 0) throw failedDrill(surveyed, problems, { awaitsConfirmation })

  const uncovered = await uncoveredBy(deps, contents, options)
  const unshared = assumesLoss ? unsharedIn(folders, findings, omittedChanges) : []

  return {
    id,
    state: awaitsConfirmation ? 'unconfirmed' : 'active',
    folders: folders.map(({ name, holders }) => ({ name, holders })),
    uncovered,
    others,
    holders: survey.holders,
    without: lostPeers,
    ...(unshared.length > 0 && { unshared }),
    ...trashIn(contents.trash),
  }
}

/**
 * True if the kit gets no new keys until the user confirms it, because the machines that supplied them have left the
 * cluster or can no longer read a folder.
 */
function needsConfirmation(survey: Survey): boolean {
  return isOrphaned(survey.state, survey.kit) || foldersAwaiting(survey, survey.kit).length > 0
}

/** What the kit would restore after the loss of `lostPeers`. Undefined if no holder that has answered would remain. */
function contentsWithout(
  { clock }: KitsDeps,
  { key, visiting, survey }: SurveyedKit,
  lostPeers: readonly string[],
): Contents | undefined {
  const answers = survey.answers.filter(({ peer }) => !lostPeers.includes(peer))
  if (answers.length === 0) return undefined

  const survivingSurvey = { ...survey, ...surveyOf(visiting, key, answers) }
  return contentsOf(survivingSurvey, clock.nowMs(), visiting)
}

function failedDrill(
  { key, survey }: SurveyedKit,
  problems: readonly string[],
  { awaitsConfirmation }: { awaitsConfirmation: boolean },
): FoldersError {
  const reasons = [...problems, ...silenceIn(survey)]
  if (awaitsConfirmation)
    reasons.push(
      `the kit gets no new keys until you run '${commands.kitConfirm(key.id)}' on a machine that can still read the folders`,
    )

  return new FoldersError('RECOVERY_INCOMPLETE', `the kit would not restore everything: ${reasons.join('; ')}`)
}

/** The findings about changes in the kit's folders that have not reached the other machines. */
function unsharedIn(
  folders: readonly KitFolder[],
  findings: readonly FindingInfo[],
  omittedChanges: readonly FindingInfo[],
): FindingInfo[] {
  // Merge duplicates: take the message from `omittedChanges`, which names the files, and the advice from `findings`.
  const byCause = Map.groupBy([...findings, ...omittedChanges], ({ cause, folder }) => `${cause} ${folder}`)
  const merged = Array.from(byCause.values(), (duplicates) => {
    // The items of `omittedChanges` come last in each group.
    const { message } = duplicates.at(-1)!
    return { ...duplicates[0]!, message }
  })

  return merged.filter(({ subject, folder }) => subject === 'changes' && folders.some(({ name }) => name === folder))
}

function trashIn(trash: readonly KitFolder[]): Pick<KitRestored, 'trash'> {
  return trash.length > 0 ? { trash: trash.map(({ name }) => name) } : {}
}

function silenceIn({ holders }: Survey): string[] {
  const silent = silentAddresses(holders)
  return silent.length > 0 ? [`no answer at ${silent.join(', ')}, where the missing data may be`] : []
}

/** The folders that this machine knows, and that the kit does not bring back. */
async function uncoveredBy(
  { needFolders }: KitsDeps,
  { folders }: Contents,
  options: Options,
): Promise<KitChecked['uncovered']> {
  const known = requireConclusive(await needFolders().known(options))
  return known
    .filter(({ ids }) => !folders.some(({ id }) => ids.includes(id)))
    .map(({ name, ids }) => ({ name, private: ids.some(isPrivateId) }))
}

/** Restores as much as it can. Then throws RECOVERY_INCOMPLETE if anything is missing. */
export async function restoreKit(
  deps: KitsDeps,
  typedKey: string,
  path: string,
  options: Options,
): Promise<KitRestored> {
  const { needOnline, placeOf } = deps
  if (typeof path !== 'string' || path === '')
    throw new NodeError('REQUEST_INVALID', 'name the directory to restore into')
  if (options.atMs !== undefined) requireTime('atMs', options.atMs)
  requireFlag('trash', options.trash)

  const parent = await placeOf(path)
  await needOnline().components.pins.pool.upgrades.requireRoles('a private folder', options)
  const surveyed = await surveyWithKey(deps, typedKey, options)
  const { key, survey, contents } = surveyed

  const { restored, problems } = await restoreFolders(deps, surveyed, parent, options)

  const unrestoredTrash = options.trash ? {} : trashIn(contents.trash)
  if (problems.length > 0) throw incompleteRestore([...problems, ...silenceIn(survey)], restored, unrestoredTrash)

  return { id: key.id, folders: restored, others: contents.others, holders: survey.holders, ...unrestoredTrash }
}

/** Restores each folder into its own directory in `parent`. A folder that fails does not stop the others. */
async function restoreFolders(
  deps: KitsDeps,
  { visiting, survey, contents }: SurveyedKit,
  parent: string,
  options: Options,
): Promise<{ restored: KitRestored['folders']; problems: string[] }> {
  const { needOnline, clock } = deps
  const restored: KitRestored['folders'] = []
  const problems = [...contents.problems]
  const progress = new TotalProgress(options)

  const foldersToRestore = options.trash ? [...contents.folders, ...contents.trash] : contents.folders
  for (const folder of foldersToRestore) {
    const onProgress = progress.nextFolder()
    const holders = holdersOf(visiting, folder)

    try {
      const source = { ...folder, ring: survey.ring, holders, atMs: options.atMs, signal: options.signal, onProgress }
      const recovered = await recoverFolder(deps.needFolders(), source, await placeFor(deps, folder, parent, options))
      // Register this machine's recovery key for the new folder. The key itself is not needed here.
      await ownRecoveryKey(needOnline(), recovered.folder.options.id, { isShown: false })

      // Wait until the folder's files have been written to its directory.
      const written = await writtenOut(recovered, { ...options, clock })
      restored.push(written)
      const reasons = [...outdatedReasons(recovered), ...lossReasons(written)]
      problems.push(...reasons.map((why) => `${folder.name}: ${why}`))
    } catch (error) {
      options.signal?.throwIfAborted()
      problems.push(`${folder.name}: ${sentenceOf(error)}`)
    }
  }

  return { restored, problems }
}

/** Reports progress over all folders. Each folder counts from zero, so this adds the bytes of the earlier ones. */
class TotalProgress {
  readonly #options: LongOptions
  #earlierBytes = 0
  #doneBytes = 0

  constructor(options: LongOptions) {
    this.#options = options
  }

  /** Returns the progress callback for the next folder. */
  nextFolder(): NonNullable<LongOptions['onProgress']> {
    this.#earlierBytes = this.#doneBytes

    return (progress) => {
      this.#doneBytes = this.#earlierBytes + progress.done
      this.#options.onProgress?.({ ...progress, done: this.#doneBytes })
    }
  }
}

/** For each holder that has answered, a function that requests the folder from it. */
function holdersOf(visiting: Visiting, { id, answers }: KitFolder): Source['holders'] {
  return answers.map(({ address }): Source['holders'][number] => {
    return (receive) => ask(visiting, { address, folder: id }, receive)
  })
}

function incompleteRestore(
  problems: readonly string[],
  restored: KitRestored['folders'],
  { trash }: Pick<KitRestored, 'trash'>,
): FoldersError {
  const texts = restored.flatMap((folder) => [recoveredText(folder), ...leftOutTexts(folder)])
  const summary = restored.length > 0 ? texts.join('; ') : 'nothing'
  const trashNote = trash ? `. ${trashText(trash)}` : ''

  return new FoldersError(
    'RECOVERY_INCOMPLETE',
    `the restore is incomplete: ${problems.join('; ')}. Restored: ${summary}. Run the command again once that is fixed, or with another machine in --from; it adds what is missing${trashNote}`,
  )
}

/** Chooses a restored folder's name and creates its directory. A name that is already in use gets a number. */
async function placeFor(
  { needFolders, placeOf, environment }: KitsDeps,
  folder: KitFolder,
  parent: string,
  options: Options,
): Promise<{ name: string; path: string }> {
  const folders = needFolders()
  const path = await placeOf(join(parent, folder.directory))

  // Create the directory first, so that a failure wastes no download and leaves no folder that occupies the name.
  await environment.makeDirectory(path)

  const earlier = recoveredAt(folders, folder.id, path)
  if (earlier) return { name: earlier.name, path }

  const known = acceptPartial(await folders.known(options))
  const taken = new Set(known.map(({ name }) => name))
  let { name } = folder
  for (let number = 2; taken.has(name); number++) name = `${folder.name}-${number}`
  return { name, path }
}
