// Compares the copies that a reader reports for the private folder with those on the members' disks. The folder has as
// many copies as its *weakest* block, the one that the fewest members store.
import type { CID } from 'multiformats/cid'
import type { Replication } from '../../../api/pins.ts'
import { isSealed, sha256 } from '../../../core/block.ts'
import { type FolderKey, sealedCid } from '../../../core/sealed.ts'
import type { Judged } from '../judged.ts'
import { type Peer, programOf } from '../peer/program.ts'
import type { PrivateBlocks } from './disks.ts'

export const copyCheckers = {
  copies: 'claimed copies exist',
  verdict: 'what status calls safe is safe',
  safe: 'the folder gets its copies',
} as const

/** A block of the folder, with the members that have a copy. */
interface HeldBlock {
  cid: CID
  holders: Peer[]
}

const describe = ({ cid, holders }: HeldBlock): string => `${cid} is on [${holders.map(({ name }) => name)}]`

export function weakestBlock(
  disks: PrivateBlocks,
  members: readonly Peer[],
  cids: readonly CID[],
): HeldBlock | undefined {
  const keys = disks.keys()
  const blocks = cids.map((cid) => ({ cid, holders: holdersOf(disks, members, cid, keys) }))
  return blocks.sort((a, b) => a.holders.length - b.holders.length)[0]
}

/** The members that store a block's ciphertext, or store its plaintext and can encrypt it again. */
function holdersOf(disks: PrivateBlocks, members: readonly Peer[], cid: CID, keys: readonly FolderKey[]): Peer[] {
  const plain = disks.get(cid)?.bytes
  const ciphertexts = plain ? keys.map((key) => key.seal(plain)) : []
  const ciphertextCids = ciphertexts.map((bytes) => sealedCid(sha256(bytes)))
  const offersCiphertext = (peer: Peer): boolean =>
    ciphertextCids.some((name) => programOf(peer).components.sealed.store.has(name))

  return members.filter((peer) => {
    const storedCids = disks.namesOn(peer, cid)
    if (storedCids.some((stored) => isSealed(stored))) return true

    const hasPlaintext = storedCids.length > 0
    return hasPlaintext && offersCiphertext(peer)
  })
}

export class CopyChecks {
  readonly #judged: Judged
  readonly #weakest: HeldBlock
  /** The number of members that can hold a copy. */
  readonly #holderCountMax: number

  constructor(judged: Judged, weakest: HeldBlock, holderCountMax: number) {
    this.#judged = judged
    this.#weakest = weakest
    this.#holderCountMax = holderCountMax
  }

  /** Checks that a machine reports no more copies than the weakest block has. */
  checkCount(peer: Peer, replication: Replication): void {
    const weakest = this.#weakest
    const sentence = () => `${claimText(peer, replication)}, but ${describe(weakest)}`
    this.#judged.check(copyCheckers.copies, replication.copies <= weakest.holders.length, sentence)
  }

  /** Checks that `status` calls the data safe only if every block has at least two copies. */
  checkVerdict(peer: Peer, { isSafe, message }: { isSafe: boolean; message: string }): void {
    const weakest = this.#weakest
    const sentence = () => `${peer.name} reports '${message}', but ${describe(weakest)}`
    this.#judged.check(copyCheckers.verdict, !isSafe || weakest.holders.length > 1, sentence)
  }

  /** Checks that the folder is reported as safe, unless too few members can hold a copy and all of those have one. */
  checkReplicated(peer: Peer, replication: Replication): void {
    const { state, wanted, why } = replication
    const weakest = this.#weakest
    const hasAllPossibleCopies = this.#holderCountMax < wanted && weakest.holders.length >= this.#holderCountMax

    const sentence = () => `${claimText(peer, replication)} (${why}); ${describe(weakest)}`
    this.#judged.check(copyCheckers.safe, state === 'safe' || hasAllPossibleCopies, sentence)
  }
}

function claimText(peer: Peer, { state, copies }: Replication): string {
  return `${peer.name} reports '${state}' with ${copies} copies`
}
