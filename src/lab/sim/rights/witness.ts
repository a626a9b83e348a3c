// Checks secrecy and revocations by inspecting disks and messages. It records the author's ledger at each write,
// because a machine must honor a revocation only after receiving the revocation. The ledger is the signed history of
// roles and access rights. `Needles` are byte patterns to search for. A `Peer` is a simulated machine, and its field
// `peer` is its peer ID.
import { type Block, isSealed } from '../../../core/block.ts'
import type { KeyRing } from '../../../network/rights/keys.ts'
import type { Ledger } from '../../../network/rights/ledger.ts'
import { levelIn } from '../../../network/rights/state.ts'
import type { Statement } from '../../../network/rights/statement.ts'
import type { FolderMachines } from '../peer/machines.ts'
import type { Peer } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import { bytesOn, PrivateBlocks } from './disks.ts'
import { Needles } from './needles.ts'

/**
 * Markers for detecting leaks. `private` is in all file names and contents of the private folder, and `plain` is in the
 * unencrypted content that the rights workload adds.
 */
export const marks = { private: 'Confidential', plain: 'MembersOnly' } as const

/** One write of a file in the private folder. */
export interface Write {
  readonly name: string
  readonly path: string
  readonly text: string
  readonly block: Block
  readonly author: Peer
  readonly isOnDisk: boolean
  /** The IDs of the ledger statements that the author had at the time of the write. */
  readonly known: ReadonlySet<string>
  /** Machines that had no access according to the author's ledger, and have not been granted any since. */
  readonly barred: Set<Peer>
  /** The author knew that it lacked write access, and has not had it since. */
  isRejected: boolean
  /** The author has been read-only at some time after the write. */
  wasInterrupted: boolean
  isAcknowledged: boolean
  /** The user has since overwritten or deleted the file on the author's disk. */
  isReplaced: boolean
  mayBePurged: boolean
}

/** The UnixFS node of an empty directory. */
const emptyDirectory = Buffer.from([0x0a, 0x02, 0x08, 0x01])

const checkers = {
  wire: 'no message shows the private folder',
  outsiders: 'machines without access store nothing readable',
  storage: 'plain content stays off storage machines',
  revoked: 'a revoked machine gets nothing newer',
  keys: 'the keys of a revoked machine open nothing newer',
  rejected: 'rejected edits reach nobody',
  unkept: 'no machine keeps or sends the secret of a kit',
} as const

export class Witness {
  /** The private folder's blocks that have been seen in any machine's store. */
  readonly disks: PrivateBlocks
  readonly writes: Write[] = []
  readonly plain = new Needles<string>()
  /** The secrets of recovery kits, which no machine may store or send. */
  readonly unkept = new Needles<string>()
  readonly #messages: { to: Peer; bytes: Uint8Array }[] = []
  readonly #cluster: Stage['cluster']
  readonly #storage: Stage['storage']
  readonly #machines: FolderMachines
  readonly #judged: Stage['judged']

  constructor({ cluster, storage, judged }: Stage, machines: FolderMachines) {
    this.#storage = storage
    this.#cluster = cluster
    this.#machines = machines
    this.#judged = judged
    this.disks = new PrivateBlocks(cluster.peers)
    this.plain.add(marks.plain, 'a plain name or content')

    // List the checkers in the report even if they get no cases. `unkept` applies only to runs with recovery kits.
    for (const checker of Object.values(checkers)) {
      if (checker !== checkers.unkept) judged.add(checker, 0)
    }
  }

  tap(to: Peer): void {
    to.machine.tap = (bytes) => {
      this.#messages.push({ to, bytes: bytes.slice() })
    }
  }

  /** Records a write with what its author knows about access. Call this just before the write. */
  add(author: Peer, written: Pick<Write, 'name' | 'path' | 'text' | 'block' | 'isOnDisk'>): Write {
    const program = author.run!.program!
    const lacksAccess = ({ peer: peerId }: Peer): boolean => program.levelOf(peerId) === 'none'
    const write: Write = {
      ...written,
      author,
      known: new Set(program.components.ledger.all().map(({ id }) => id)),
      barred: new Set(this.#cluster.peers.filter((peer) => peer !== author && lacksAccess(peer))),
      isRejected: program.levelOf() !== 'write',
      wasInterrupted: false,
      isAcknowledged: false,
      isReplaced: false,
      mayBePurged: false,
    }

    this.writes.push(write)
    this.#excuseGrants(write)
    return write
  }

  /** Updates who may have each write. Called at each start of a machine, and with each change of its ledger. */
  onLedgerChange(peer: Peer, ledger: Ledger): void {
    const all = ledger.all()
    const { state } = ledger
    const ids = new Set(all.map(({ id }) => id))
    const [folder = ''] = state.folders.keys()
    this.disks.learn(all)

    for (const write of this.writes) {
      const level = write.author === peer ? levelIn(state, folder, peer.peer) : undefined
      if (level === 'write') write.isRejected = false
      if (level === 'read') write.wasInterrupted = true
      this.#excuseGrants(write)

      if (!write.known.isSubsetOf(ids)) continue
      // This ledger has every statement that the author knew. If it gives a barred machine access all the same, the
      // revocation was overruled, so that machine may have the write.
      for (const other of write.barred) {
        if (levelIn(state, folder, other.peer) !== 'none') write.barred.delete(other)
      }
    }
  }

  /** Checks revocations against what the disks have now. */
  observe(): void {
    this.disks.update()
    const fileCidsOn = ({ name }: Peer) => new Set(this.#machines.get(name).disk.tree.values())
    const fileCids = new Map(this.#cluster.peers.map((peer) => [peer, fileCidsOn(peer)]))
    const keyRings = new Map(this.#readersEver().map((peer) => [peer, this.disks.ringOf(peer)]))

    for (const write of this.writes) {
      const hasAsFile = (peer: Peer): boolean => fileCids.get(peer)!.has(write.block.cid.toString())
      for (const [peer, keyRing] of keyRings) {
        if (write.barred.has(peer)) this.#checkBarred(write, peer, { keyRing, hasAsFile: hasAsFile(peer) })
      }
      if (write.isRejected) this.#checkRejected(write, hasAsFile)
    }
  }

  /** A machine that is barred from a write must have neither its plaintext nor a key that it is encrypted with. */
  #checkBarred(write: Write, peer: Peer, { keyRing, hasAsFile }: { keyRing: KeyRing; hasAsFile: boolean }): void {
    const stored = this.disks.get(write.block.cid)
    const what = `${write.name}, which ${write.author.name} wrote after its revocation`

    // A block's `names` are the CIDs under which each machine has stored it. A sealed one is that of the ciphertext.
    const storedCids = stored?.names.get(peer) ?? []
    const hasPlainBlock = storedCids.some((cid) => !isSealed(cid))
    this.#check('revoked', !hasAsFile && !hasPlainBlock, `${peer.name} has ${what}`)
    for (const keyId of stored?.keyIds ?? []) {
      this.#check('keys', !keyRing.byId(keyId), `${peer.name} has the key of ${what}`)
    }
  }

  /** A write without write access must not reach another machine, in any form. */
  #checkRejected({ name, block, author }: Write, hasAsFile: (peer: Peer) => boolean): void {
    const stored = this.disks.get(block.cid)
    const others = this.#cluster.peers.filter((peer) => peer !== author)
    const receiver = others.find((peer) => hasAsFile(peer) || stored?.names.has(peer))
    this.#check('rejected', !receiver, `${receiver?.name} has ${name}, which ${author.name} wrote without write access`)
  }

  /** Searches for leaks in all messages sent so far, and in the current contents of the stores. */
  search(): void {
    this.observe()

    this.searchSent(this.#messages.map(({ to, bytes }) => [`a message to ${to.name}`, bytes]))
    for (const { to, bytes } of this.#messages) {
      if (this.#storage.has(to)) this.#search('storage', this.plain, `a message to ${to.name}`, bytes)
    }

    this.#searchStores(this.#privateNeedles())
  }

  #searchStores(privateNeedles: Needles<string>): void {
    const readers = this.#readersEver()
    for (const peer of this.#cluster.peers) {
      const isOutsider = !readers.includes(peer)
      if (!isOutsider && this.unkept.isEmpty) continue

      for (const [place, bytes] of bytesOn(peer)) {
        const where = `${peer.name}: ${place}`
        if (isOutsider) this.#search('outsiders', privateNeedles, where, bytes)
        if (this.#storage.has(peer)) this.#search('storage', this.plain, where, bytes)
        if (!this.unkept.isEmpty) this.#search('unkept', this.unkept, where, bytes)
      }
    }
  }

  /** Searches messages for the private folder's content and for the secrets of kits. */
  searchSent(messages: readonly [where: string, bytes: Uint8Array][]): void {
    const privateNeedles = this.#privateNeedles()
    for (const [where, bytes] of messages) {
      this.#search('wire', privateNeedles, where, bytes)
      if (!this.unkept.isEmpty) this.#search('unkept', this.unkept, where, bytes)
    }
  }

  /** The patterns that identify the private folder's content: its marker, and the hashes of its blocks. */
  #privateNeedles(): Needles<string> {
    const privateNeedles = new Needles<string>()
    privateNeedles.add(marks.private, 'a private name or content')
    for (const { name, block } of this.writes)
      privateNeedles.addDigest(block.cid.multihash.digest, `the hash of ${name}`)
    // The hash of the empty directory is not a leak, since a plain folder may have one too.
    for (const { cid, bytes } of this.disks.blocks.values()) {
      if (!emptyDirectory.equals(bytes)) privateNeedles.addDigest(cid.multihash.digest, `the hash of ${cid}`)
    }
    return privateNeedles
  }

  #search(checker: keyof typeof checkers, needles: Needles<string>, where: string, bytes: Uint8Array): void {
    const [found] = needles.find(bytes)
    this.#check(checker, found === undefined, `${found} is in ${where}`)
  }

  /** Every machine that has ever had access, including the current readers. */
  #readersEver(): Peer[] {
    const { statements } = this.disks
    const admits = ({ author, content }: Statement, { peer: peerId }: Peer): boolean => {
      if (content.kind === 'share') return author === peerId
      return content.kind === 'access' && content.peer === peerId && isGrant(content)
    }
    return this.#cluster.peers.filter((peer) => statements.some((statement) => admits(statement, peer)))
  }

  /**
   * Removes a machine from `barred` if it has a grant that the author did not know of when writing. A grant gives
   * access to the folder's whole history, including this write.
   */
  #excuseGrants({ known, barred }: Write): void {
    for (const { id, content } of this.disks.statements) {
      if (content.kind !== 'access' || !isGrant(content) || known.has(id)) continue
      const grantee = this.#cluster.peers.find(({ peer }) => peer === content.peer)!
      barred.delete(grantee)
    }
  }

  #check(checker: keyof typeof checkers, isSatisfied: boolean, sentence: string): void {
    this.#judged.check(checkers[checker], isSatisfied, sentence)
  }
}

const isGrant = ({ level }: { level: string }): boolean => level === 'write' || level === 'read'
