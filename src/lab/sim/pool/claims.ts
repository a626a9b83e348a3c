// Checks that a status never reports more copies than exist. Each `of…` method requests a status, and compares the
// number of copies in it (a *claim*) with the simulator's `ledger`, which knows every copy on the disks and every loss.
// A correct claim is recorded as a *guarantee*: its blocks may disappear only if that many copies are lost.

import type { CID } from 'multiformats/cid'
import type { PinInfo, Replication } from '../../../api/pins.ts'
import { codeOf } from '../../../base/errors.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { seconds } from '../history.ts'
import { copiesClaimOf } from '../peer/copies-claim.ts'
import type { Dags, FileEntry } from '../peer/dags.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { Dag } from '../pins/content.ts'
import { type Claim, countableHolders, holdersByBlock, lacksCopies, noticedLosses } from './copy-counts.ts'

type ClaimsDeps = Stage & { dags: Dags }

/** The replication of the folder, as a status reports it. */
type ReportedReplication = { state: string; copies: number; wanted: number; lost?: { versions: number } | undefined }

/**
 * The guarantee for a block: it may be lost only once the run has destroyed `losses` of its copies in total. For
 * example, a claim of 3 copies after 1 earlier loss gives 4.
 */
export interface Promised {
  losses: number
  /** The sentence that describes the claim from which the guarantee follows. */
  claim: string
}

/** The parts of one state of the folder that a claim covers. */
interface Covered {
  /** The blocks that must have the claimed copies. */
  blocks: CID[]
  /** The files that may get a guarantee if they do. */
  files: FileEntry[]
}

const checker = 'claimed copies exist'
const afterDamageChecker = `${checker}, after damage that had to be noticed`
const verdictChecker = `${checker}, when status says that all is safe`

/** Names the write that made a file's version, by its dot: the writer's ID and that writer's count of edits. */
export const ownerOf = ({ dot }: FileEntry): string => `${dot.writer} ${dot.count}`

export class Claims {
  /** The states of the folder that had proven copies, by CID. */
  readonly states = new Map<string, CID>()
  readonly #deps: ClaimsDeps
  /**
   * The guarantees by owner, then by block key. In this file, an owner is the pin, write or state that needs the
   * blocks.
   */
  readonly #guarantees = new Map<string, Map<string, Promised>>()

  constructor(deps: ClaimsDeps) {
    this.#deps = deps
    for (const name of [checker, afterDamageChecker, verdictChecker]) deps.judged.add(name, 0)
  }

  /** The guarantee that `owner` has for a block, if any. */
  promised(owner: string, cid: CID): Promised | undefined {
    return this.#guarantees.get(owner)?.get(keyOfBlock(cid))
  }

  /** Drops the guarantees for a removed pin, since the trash may be evicted to make space. */
  withdraw({ name }: Dag): void {
    this.#guarantees.delete(name)
  }

  /** Checks the status of a pin and returns it. Undefined if the cluster has no such pin. */
  async ofPin(peer: Peer, { name, root, blocks }: Dag): Promise<PinInfo | undefined> {
    const cids = blocks.map(({ cid }) => cid)
    const before = holdersByBlock(this.#deps.ledger, cids)

    const asking = programOf(peer).peer.status(`${root}`)
    const info = await asking.catch((error: unknown) =>
      codeOf(error) === 'NOT_PINNED' ? undefined : Promise.reject(error),
    )
    // A status without a size does not describe a cluster pin.
    if (info?.size === null) return undefined
    if (!info?.held) return info

    const sentence = `${peer.name} claims ${info.held} copies of ${name} at ${seconds(this.#deps.history.nowMs)}`
    const claim = { sentence, copies: info.held, wanted: info.copies, before }
    this.#deps.ledger.update()
    if (this.#judge(claim, [cids])) this.#recordGuarantees(name, cids, claim)
    return info
  }

  /** Checks the replication that the folder's status reports, and returns it. */
  ofFolder(peer: Peer, folder: OpenFolder): Promise<Replication> {
    return this.#checkFolderClaim(peer, folder, async () => {
      const [status] = await Array.fromAsync(programOf(peer).peer.folders.status(folder.options.name))
      return status!.replication!
    })
  }

  /** Checks the verdict of `status`. "Safe" counts as a claim of two copies. */
  ofVerdict(peer: Peer, folder: OpenFolder): Promise<void> {
    const program = programOf(peer)
    return this.ofCurrent(peer, folder, async () => {
      const { isSafe: isClaimed, message } = copiesClaimOf(await program.peer.status())
      const isSafe = isClaimed && program.folderOf(folder.options) === folder
      this.#deps.judged.add(verdictChecker, Number(isSafe))
      return { said: `status: ${message}`, copies: isSafe ? 2 : 0 }
    })
  }

  /** Checks a claim about the current files only, for responses that do not report lost versions. */
  async ofCurrent(peer: Peer, folder: OpenFolder, ask: () => Promise<{ said: string; copies: number }>): Promise<void> {
    const wanted = programOf(peer).peer.settings.copies
    // Such a response promises nothing about earlier versions, so any number of them may be lost.
    const lost = { versions: Number.POSITIVE_INFINITY }

    await this.#checkFolderClaim(peer, folder, () =>
      ask().then(({ said, copies }) => ({ wanted, lost, state: said, copies })),
    )
  }

  async #checkFolderClaim<T extends ReportedReplication>(
    peer: Peer,
    { state }: OpenFolder,
    ask: () => Promise<T>,
  ): Promise<T> {
    const { dags, history, ledger } = this.#deps
    const firstRoot = state.cid
    const before = holdersByBlock(this.#deps.ledger, firstRoot ? dags.blocksOf(firstRoot) : [])

    // The answer may be about any state that the folder had during the call.
    const roots = firstRoot ? [firstRoot] : []
    const stop = state.onChange(() => {
      if (state.cid) roots.push(state.cid)
    })
    const status = await ask().finally(stop)

    const copies = claimedCopiesOf(status)
    if (!firstRoot || copies === 0) return status

    const sentence = `${peer.name} claims ${copies} copies of the folder (${status.state}) at ${seconds(history.nowMs)}`
    const claim = { sentence, copies, wanted: status.wanted, before }
    ledger.update()
    const lostVersions = status.lost?.versions ?? 0
    const candidates = await Promise.all(roots.map((root) => this.#claimedIn(root, claim, lostVersions)))
    const candidateBlocks = candidates.map(({ blocks }) => blocks)
    if (this.#judge(claim, candidateBlocks)) this.#guaranteeState(firstRoot, candidates[0]!.files, claim)
    return status
  }

  /** Records the guarantees that follow from a correct claim, for the state that the folder had when the call began. */
  #guaranteeState(root: CID, files: readonly FileEntry[], claim: Claim): void {
    this.states.set(root.toString(), root)
    this.#recordGuarantees(root.toString(), [root], claim)

    // If a file lacks the claimed copies, the status described a later state without that file.
    const guaranteedFiles = files.filter(({ cid }) => !lacksCopies(this.#deps.ledger, cid, claim))
    for (const file of guaranteedFiles) this.#recordGuarantees(ownerOf(file), this.#deps.dags.blocksOf(file.cid), claim)
  }

  /** The blocks and files of a state that a claim covers: all but the earlier versions that it reports as lost. */
  async #claimedIn(root: CID, claim: Claim, lostVersions: number): Promise<Covered> {
    const { dags } = this.#deps
    const blocks = dags.blocksOf(root)
    const files = await dags.filesOf(dags.stateAt(root)?.top).catch(() => [])

    // If the reported losses do not explain the files that lack copies, leave nothing out, so that the check fails.
    const shortFiles = files.filter(({ cid }) => lacksCopies(this.#deps.ledger, cid, claim))
    const areReportedAsLost = shortFiles.length <= lostVersions && shortFiles.every(({ isCurrent }) => !isCurrent)
    if (!areReportedAsLost) return { blocks, files }

    const isShortFile = (cid: CID): boolean => shortFiles.some((file) => file.cid.equals(cid))
    const blocksToCheck = blocks.filter((cid) => !isShortFile(cid))

    // A lost version may not be among `shortFiles`, since a recent loss still counts as a copy. So if the status
    // reports any, no earlier version gets a guarantee.
    const filesToGuarantee = lostVersions === 0 ? files : files.filter(({ isCurrent }) => isCurrent)
    return { blocks: blocksToCheck, files: filesToGuarantee }
  }

  /**
   * Checks a claim, and returns true if it is correct. Each candidate has the blocks of one state that the claim may be
   * about. It suffices that all blocks of one candidate have the claimed copies.
   */
  #judge(claim: Claim, candidates: CID[][]): boolean {
    const { judged } = this.#deps
    const firstCandidate = candidates[0]!
    const wasDamaged = firstCandidate.some((cid) => noticedLosses(this.#deps.ledger, cid) > 0)
    if (wasDamaged) judged.add(afterDamageChecker)

    const isCorrect = candidates.some((cids) => cids.every((cid) => !lacksCopies(this.#deps.ledger, cid, claim)))
    return judged.check(checker, isCorrect, () => this.#describeShortage(claim, firstCandidate))
  }

  #describeShortage(claim: Claim, cids: readonly CID[]): string {
    const shortBlock = cids.find((cid) => lacksCopies(this.#deps.ledger, cid, claim))!
    const holderNames = Array.from(countableHolders(this.#deps.ledger, shortBlock, claim), ({ name }) => name)
    const where = holderNames.join(' ') || 'no machine'
    return `${claim.sentence}, but ${this.#deps.dags.nameOf(shortBlock)} is on ${where}`
  }

  #recordGuarantees(owner: string, cids: readonly CID[], { copies, wanted, sentence }: Claim): void {
    const guarantees = this.#guarantees.get(owner) ?? new Map<string, Promised>()
    this.#guarantees.set(owner, guarantees)

    for (const cid of cids) {
      // Add the guaranteed copies to the losses so far. Leave out losses that may still be undetected, since the claim
      // may have counted those copies.
      const losses = noticedLosses(this.#deps.ledger, cid) + Math.min(copies, wanted)

      const key = keyOfBlock(cid)
      const earlierLosses = guarantees.get(key)?.losses ?? 0
      if (losses > earlierLosses) guarantees.set(key, { losses, claim: sentence })
    }
  }
}

/** The state `safe` implies two copies, unless fewer are wanted. */
function claimedCopiesOf({ state, copies, wanted }: ReportedReplication): number {
  const impliedCopies = state === 'safe' ? Math.min(2, wanted) : 0
  return Math.max(copies, impliedCopies)
}
