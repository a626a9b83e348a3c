// Strangers also get a version of a folder or name by its CID, which no rule names yet. So before a version goes out,
// each rule for a path in it gets a twin for that CID. The twin has the same `ref`, and `deny rm` removes both.
// A list's lines have exceptions, and change with the list. So a list gets an entry that says which name the CID is a
// version of, and its lines then apply below both.
import { codeOf } from '../../../base/errors.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { parseRef, type Ref } from '../../../core/ref.ts'
import { parseRule, ruleFor } from '../../node/deny/format.ts'
import { groupOf } from '../../node/deny/own-rules.ts'
import { type GivenRef, isPlaceRoot, namesBetween, pathsOfPlace, pathsOfRef } from '../../node/deny/places.ts'
import { type Entry, idOf, withMoves } from '../../node/deny/record.ts'
import type { ContentPath } from '../../node/deny/roots.ts'
import { isEmptyContent } from '../../node/deny/rule-group.ts'
import { type CommitDeps, commit } from './commit.ts'

export interface VersionDeps extends CommitDeps {
  store: BlockReader
}

/** `version` is what `given` leads to from now on. In a cluster, only an admin may call it. */
export async function denyInVersion(
  deps: VersionDeps,
  given: GivenRef,
  version: Ref,
  signal: AbortSignal,
): Promise<void> {
  const origin = pathsOfRef(given)
  if (origin.length === 0) return

  const { takedowns } = deps.needOnline().components
  await takedowns.ready({ signal })
  const known = new Map([...takedowns.rules.entries, ...takedowns.rules.ownEntries])
  const twins = new Map<string, Entry>()
  const addTwin = (originalId: string, twin: Entry): void => {
    const id = groupOf(originalId) + idOf(twin)
    if (!known.has(id)) twins.set(id, twin)
  }

  const entries = [...known].flatMap(([id, dated]) => withMoves(dated).map((entry) => ({ id, entry })))
  for (const { id, entry } of entries) {
    if (entry.kind === 'list') {
      const isNamed = origin.some(({ root }) => !isPlaceRoot(root) && takedowns.rules.listNamesPathsBelow(id, root))
      if (isNamed)
        addTwin(id, { kind: 'version', list: entry.name, ref: given.ref, cid: version.root, names: version.path })
      continue
    }

    const denied = deniedPathsOf(entry)
    const names = denied && namesBetween(origin, denied.paths)
    if (!denied || !names) continue
    // What a denied IPNS name points to is still served by its CID.
    if (names.length === 0 && entry.kind === 'rule') continue

    const inVersion = { root: version.root, path: [...version.path, ...names] }
    const rule = denied.isPrefix ? `${pathRuleFor(inVersion)}*` : await ruleAt(deps.store, inVersion, signal)
    if (rule !== undefined) addTwin(id, { kind: 'rule', rule, ref: entry.ref })
  }

  if (twins.size > 0) await commit(deps, twins, signal)
}

/** Like `denyInVersion`, for the new value of an IPNS name. */
export async function denyInValue(deps: VersionDeps, name: string, value: string, signal: AbortSignal): Promise<void> {
  if (value.startsWith('/ipfs/')) await denyInVersion(deps, { ref: `/ipns/${name}` }, parseRef(value), signal)
}

/** Undefined unless the entry denies a path whose content can change. */
export function deniedPathsOf(entry: Entry): { paths: ContentPath[]; isPrefix: boolean } | undefined {
  if (entry.kind === 'place') return { paths: pathsOfPlace(entry), isPrefix: false }
  if (entry.kind !== 'rule' || !entry.rule.startsWith('/ipns/')) return undefined

  const rule = parseRule(entry.rule)
  const [name] = pathsOfRef({ ref: entry.rule.split('/', 3).join('/') })
  if (rule?.kind !== 'path' || !name) return undefined

  return { paths: [{ root: name.root, path: rule.path }], isPrefix: rule.isPrefix }
}

/**
 * Undefined if the version lacks the path. A directory is denied by its CID, so that versions in which it is unchanged
 * need no further rule. A file may be a notice that is also used elsewhere, so only its path is.
 */
async function ruleAt(store: BlockReader, ref: Ref, signal: AbortSignal): Promise<string | undefined> {
  try {
    const { cid, type } = await resolvePath(store, ref, { signal })
    if (isEmptyContent(cid)) return undefined
    if (type === 'directory') return `/ipfs/${cid}`
  } catch (error) {
    signal.throwIfAborted()
    if (codeOf(error) === 'PATH_NOT_FOUND') return undefined
  }

  return ref.path.length > 0 ? pathRuleFor(ref) : undefined
}

function pathRuleFor({ root, path }: Ref): string {
  return ruleFor(`/ipfs/${root}`, path)
}
