// Plans the edits that make a git directory valid after concurrent changes were merged file by file, and that keep
// every machine's commits reachable. The plan depends only on the shared state, so machines that repair at once write
// the same files.
//
// Of two concurrent versions of a file, the "winner" keeps the name, and the losing one is a conflict copy. Git rejects
// such names, so a losing ref becomes a "conflict ref", such as `main.conflict-ben-1a2b3c4d`. A ref is "loose" if it
// has a file of its own, which takes precedence over its line in `packed-refs`.
import { Block, codecs, sha256Text } from '../../core/block.ts'
import { folderLimits } from '../limits.ts'
import { conflictRefName, originalOf } from '../map/conflict-names.ts'
import { isShortName } from '../map/names.ts'
import type { Edit } from '../types.ts'
import type { GitFile, Repository } from './repository.ts'

export interface Repair {
  /** Paths are relative to the git directory. */
  edits: Edit[]
  /** The content of new refs. */
  blocks: Block[]
}

/**
 * Files whose conflict copies can be deleted: caches, scratch files and differently compressed copies of one object.
 * The folder keeps the deleted copy as a version.
 */
const expendable = [
  /^(index|ORIG_HEAD|FETCH_HEAD|AUTO_MERGE|COMMIT_EDITMSG|TAG_EDITMSG|gc\.log|info\/refs)$/,
  /^objects\/[0-9a-f]{2}\/\w+$/,
  /^objects\/info\/(packs|commit-graph.*)$/,
  /^objects\/pack\/multi-pack-index$/,
]

/** Plans one round of repairs; repeat until there are no edits. Throws if a block cannot be fetched. */
export async function planRepair(repository: Repository): Promise<Repair> {
  const plan = new Plan(repository)
  for (const copy of await repository.conflictCopies()) await plan.resolve(copy)
  if (plan.edits.length === 0) await plan.rescueShadowedRefs()
  return plan
}

class Plan implements Repair {
  readonly edits: Edit[] = []
  readonly blocks: Block[] = []
  readonly #repository: Repository
  readonly #addedKeys = new Set<string>()

  constructor(repository: Repository) {
    this.#repository = repository
  }

  /** Plans to keep what matters of a conflict copy in a form that git accepts, and then to delete the copy. */
  async resolve(copy: GitFile): Promise<void> {
    const original = originalOf(copy.path)!
    // A worktree has files of its own, with the same roles as those of the main directory.
    const role = original.replace(/^worktrees\/[^/]+\//, '')

    let isResolved = false
    if (role === 'HEAD' || role.startsWith('refs/')) {
      const id = await this.#repository.target(copy)
      const ref = role === 'HEAD' ? 'refs/heads/detached' : original
      // A symbolic ref has no object ID, so there is nothing to keep.
      if (id) isResolved = this.#addConflictRef(ref, id, copy)
      else isResolved = true
    } else if (role.startsWith('logs/')) {
      // Keep the losing reflog under a name that git accepts, since older stashes are reachable only through a reflog.
      const path = conflictRefName(original, copy.machine, sha256Text(copy.item.cid.toString(), 'hex'))
      isResolved = this.#add({ path, before: undefined, now: copy.item })
      if (isResolved && role === 'logs/refs/stash') await this.#keepStash(copy)
    } else if (role === 'packed-refs') {
      isResolved = await this.#unpack(copy)
    } else if (expendable.some((pattern) => pattern.test(role))) {
      const winner = await this.#repository.file(original)
      isResolved = winner !== undefined
    }

    if (isResolved) this.edits.push({ path: copy.path, before: copy.tag, now: undefined })
  }

  /**
   * Adds a conflict ref for the newest stash of a losing reflog. If a machine's `refs/stash` wins and its reflog loses,
   * git does not list that stash, and the next `git stash pop` drops it.
   */
  async #keepStash(reflog: GitFile): Promise<void> {
    const repository = this.#repository
    const id = await repository.newestIn(reflog)
    if (!id) return

    const path = conflictRefName('refs/stash', reflog.machine, id)
    if (!(await repository.hasHad(path))) this.#addConflictRef('refs/stash', id, reflog)
  }

  /**
   * Writes loose refs or conflict refs for the refs that differ in the losing `packed-refs`, except outdated ones.
   * Returns false if the conflict copy must stay, because a file is too large or a ref name is not a usable path.
   */
  async #unpack(copy: GitFile): Promise<boolean> {
    const repository = this.#repository
    const winner = await repository.file('packed-refs')
    if (Math.max(copy.item.sizeBytes, winner?.item.sizeBytes ?? 0) > folderLimits.gitFileBytesMax) return false

    const winningRefs = await repository.packedRefs(winner)
    const losingRefs = await repository.packedRefs(copy)
    const differing = [...losingRefs].filter(([ref, id]) => winningRefs.get(ref) !== id)
    const areUsable = differing.every(([ref, id]) => isPath(ref) && isPath(conflictRefName(ref, copy.machine, id)))
    if (!areUsable) return false

    for (const [ref, losingId] of differing) {
      // A loose ref keeps its name. The losing value is dropped only if the ref has moved on from it.
      const loose = await repository.file(ref)
      if (loose) {
        const looseId = await repository.target(loose)
        const isOutdated = looseId !== undefined && (await repository.hasMoved(ref, losingId, looseId))
        if (!isOutdated) this.#addConflictRef(ref, losingId, copy)
        continue
      }

      const winningId = winningRefs.get(ref)
      if (winningId === undefined) {
        this.#addRef(ref, losingId, copy)
        continue
      }

      // Both values are packed. The newer one gets the name. If there is evidence for neither order, or for both, keep
      // both values.
      const isOlder = await repository.hasMoved(ref, losingId, winningId)
      const isNewer = await repository.hasMoved(ref, winningId, losingId)
      if (isOlder === isNewer) this.#addConflictRef(ref, losingId, copy)
      else if (isNewer) this.#addRef(ref, losingId, copy)
    }
    return true
  }

  /**
   * Adds conflict refs for packed refs that another machine's loose ref hides. That happens, without a file conflict,
   * if one machine commits and packs its refs while another commits. A ref that has moved on from the packed commit, as
   * after an ordinary commit following `git gc`, is left alone.
   */
  async rescueShadowedRefs(): Promise<void> {
    const repository = this.#repository
    const packedFile = await repository.file('packed-refs')
    if (!packedFile) return

    const looseRefs = await repository.filesBelow('refs')
    const localRefs = looseRefs.filter(({ path }) => !path.startsWith('refs/remotes/'))
    const ofOtherWriters = localRefs.filter(({ writer }) => writer !== packedFile.writer)
    if (ofOtherWriters.length === 0) return

    const packedRefs = await repository.packedRefs(packedFile)
    const conflictRefsByOriginal = Map.groupBy(localRefs, ({ path }) => originalOf(path))
    for (const loose of ofOtherWriters) {
      const ref = loose.path
      const packedId = packedRefs.get(ref)
      if (!packedId) continue

      const conflictRefs = conflictRefsByOriginal.get(ref) ?? []
      if (await this.#isSuperseded(ref, packedId, [loose, ...conflictRefs])) continue

      // A conflict ref that someone has deleted stays deleted.
      const name = conflictRefName(ref, packedFile.machine, packedId)
      if (!packedRefs.has(name) && !(await repository.hasHad(name))) this.#addConflictRef(ref, packedId, packedFile)
    }
  }

  /** True if `ref` has moved on from `id` to the target of any of the loose refs `tips`. */
  async #isSuperseded(ref: string, id: string, tips: readonly GitFile[]): Promise<boolean> {
    for (const tip of tips) {
      const target = await this.#repository.target(tip)
      if (target && (await this.#repository.hasMoved(ref, id, target))) return true
    }
    return false
  }

  #addConflictRef(ref: string, id: string, source: GitFile): boolean {
    return this.#addRef(conflictRefName(ref, source.machine, id), id, source, source.atMs)
  }

  /** Adds a loose ref. `copyOfMs` marks it as a conflict copy of content that was written at that time. */
  #addRef(path: string, id: string, source: GitFile, copyOfMs?: number): boolean {
    const block = Block.of(codecs.raw, Buffer.from(`${id}\n`))
    const sizeBytes = block.bytes.byteLength
    this.blocks.push(block)
    const now = {
      type: 'file' as const,
      mode: source.item.mode,
      mtimeMs: source.item.mtimeMs,
      cid: block.cid,
      sizeBytes,
      dagBytes: sizeBytes,
    }
    return this.#add({ path, before: undefined, now, copyOfMs })
  }

  /** Adds an edit unless an equal one is planned. False if its path is not usable. */
  #add(edit: Edit & { now: GitFile['item'] }): boolean {
    if (!isPath(edit.path)) return false
    const key = `${edit.path} ${edit.now.cid}`
    if (!this.#addedKeys.has(key)) this.edits.push(edit)
    this.#addedKeys.add(key)
    return true
  }
}

/** True if a ref name is usable as a path. Ref names come from the content of a file, which can be anything. */
function isPath(path: string): boolean {
  const names = path.split('/')
  return names.length <= folderLimits.gitRefLevelsMax && names.every(isShortName)
}
