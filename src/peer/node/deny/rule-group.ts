// Entries that decide together: those of the cluster, or those that this machine has kept from one former cluster.
// Single rules decide first, and then the lists in reverse order of their names. Pure.
import type { CID } from 'multiformats/cid'
import { Block, codecs, impliedBytes, keyOfBlock } from '../../../core/block.ts'
import { parseRule, type Rule } from './format.ts'
import { isPlaceRoot, namesBetween, pathsOfPlace, pathsOfRef } from './places.ts'
import type { Entry } from './record.ts'
import { type ContentPath, type PathRoot, pathBelow, rootOfCid } from './roots.ts'
import { RuleSet, type Verdict } from './rule-set.ts'

/** An empty directory and an empty file of UnixFS. */
const emptyNodes = ['0a020801', '0a0408021800'].map((hex) => Buffer.from(hex, 'hex'))

export interface NamedList {
  name: string
  rules: RuleSet
}

export interface Decision {
  verdict: Verdict
  /** The name of the list that decides, and undefined for a single rule. */
  source: string | undefined
}

/** A path below a CID to which a path below an IPNS name has led. */
interface Version {
  byCid: ContentPath
  byName: ContentPath
}

export class RuleGroup {
  /** In the order in which they decide. */
  readonly #sets: { name?: string; rules: RuleSet }[]
  readonly #places = new RuleSet()
  /** By the key of their CID. */
  readonly #versions: Map<string, Version[]>

  /** `entries` are the oldest first. */
  constructor(entries: readonly Entry[], lists: readonly NamedList[] = []) {
    const single = new RuleSet()

    for (const rule of singleRulesIn(entries)) {
      single.add(rule)
      // Whoever excepts a directory means its contents too. A prefix in the format would also match its siblings.
      if (rule.isException && rule.kind === 'path' && rule.path !== '' && !rule.isPrefix)
        single.add({ ...rule, path: `${rule.path}/`, isPrefix: true })
    }

    for (const { root, path } of entries.flatMap((entry) => (entry.kind === 'place' ? pathsOfPlace(entry) : [])))
      this.#places.add({ kind: 'path', root: root.key, path, isPrefix: path === '', isException: false })

    this.#versions = Map.groupBy(entries.flatMap(versionsIn), ({ byCid }) => byCid.root.key)
    this.#sets = [{ rules: single }, ...lists.toSorted((a, b) => (a.name < b.name ? 1 : -1))]
  }

  decisionOn(asked: ContentPath): Decision | undefined {
    if (isPlaceRoot(asked.root)) {
      const verdict = this.#places.verdictOn({ ...asked, path: asked.path.normalize('NFC') })
      return verdict && { verdict, source: undefined }
    }

    for (const { name, rules } of this.#sets) {
      const verdict = rules.verdictOn(asked)
      if (verdict) return { verdict, source: name }
    }
    return this.#denialByName(asked)
  }

  /** What is denied below a name is also denied below the CIDs of its versions. */
  #denialByName(asked: ContentPath): Decision | undefined {
    for (const { byCid, byName } of this.#versions.get(asked.root.key) ?? []) {
      const names = namesBetween([byCid], [asked]) ?? []
      const decision = names.length > 0 ? this.decisionOn(names.reduce(pathBelow, byName)) : undefined
      if (decision?.verdict === 'denied') return decision
    }
    return undefined
  }

  deniesPath(asked: ContentPath): boolean {
    return this.decisionOn(asked)?.verdict === 'denied'
  }

  verdictOnBlock(cid: CID): Verdict | undefined {
    return verdictOnBlockIn(this, cid)
  }

  namesPathsBelow(root: PathRoot): boolean {
    return this.#versions.has(root.key) || this.#sets.some(({ rules }) => rules.namesPathsBelow(root))
  }

  mayMatchBelow(root: PathRoot): boolean {
    if (isPlaceRoot(root)) return this.#places.mayMatchBelow(root)
    return this.#versions.has(root.key) || this.#sets.some(({ rules }) => rules.mayMatchBelow(root))
  }
}

function versionsIn(entry: Entry): Version[] {
  if (entry.kind !== 'version') return []

  const byCid = { root: rootOfCid(entry.cid), path: entry.names.filter(Boolean).join('/') }
  return pathsOfRef(entry).map((byName) => ({ byCid, byName }))
}

export function singleRulesIn(entries: readonly Entry[]): Rule[] {
  return entries.flatMap((entry) => (entry.kind === 'rule' && parseRule(entry.rule)) || [])
}

export function verdictOnBlockIn(rules: Pick<RuleGroup, 'decisionOn'>, cid: CID): Verdict | undefined {
  const decision = rules.decisionOn({ root: rootOfCid(cid), path: '' })
  return decision && !isEmptyContent(cid) ? decision.verdict : undefined
}

/** Shared lists contain such CIDs by mistake. Like Kubo, we ignore them: they are part of countless sites. */
export function isEmptyContent(cid: CID): boolean {
  if (impliedBytes(cid)?.length === 0) return true
  return emptyNodes.some((bytes) => keyOfBlock(Block.of(codecs.dagPb, bytes).cid) === keyOfBlock(cid))
}
