// Keeps ignored files out of what is shown of a folder. A rule does not withdraw what was shared before it, so the
// folder's map may have files that it ignores. Directories with such files are rebuilt without them.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Lru } from '../../../base/lru.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { putDirectory } from '../../../content/files/unixfs/change-directory.ts'
import { type PackedLink, packed } from '../../../content/files/unixfs/dag-pb.ts'
import { unixfsV1 } from '../../../content/files/unixfs/profiles.ts'
import type { Part } from '../../../content/files/unixfs/unixfs.ts'
import { sha256Text } from '../../../core/block.ts'
import type { BlockReader, BlockWriter } from '../../../core/ports.ts'
import { sharedRulesOf } from '../../../folders/ignore/in-force.ts'
import { type Ignores, ignoring, rulesText } from '../../../folders/ignore/left-out.ts'
import { placedRules } from '../../../folders/ignore/nested.ts'
import type { MapView } from '../../../folders/map/item-marks.ts'
import { emptyState } from '../../../folders/map/join.ts'
import { Nodes } from '../../../folders/map/nodes.ts'
import { type Shown, shownIn } from '../../../folders/map/shown.ts'
import type { Directory } from '../../../folders/map/types.ts'
import { StateLookup } from '../../../folders/state/lookup.ts'
import type { RuleCache } from '../../../folders/state/rule-cache.ts'
import type { Omissions } from '../../ground/local-paths/contents.ts'
import { isHiddenName } from '../../ground/local-paths/hidden.ts'

/** Each takes about 200 bytes. With them, a change of a large linked directory is checked along its own path only. */
const cleanDirectoriesMax = 50_000

export interface FolderView extends MapView {
  /** Identifies the rules. Undefined if there are none. */
  rulesKey: string | undefined
}

type FolderReader = BlockReader & { fetchDag(cid: CID, options?: Abortable): Promise<void> }

/**
 * `localRules` are those of this machine's directory, as `rulesText` gives them. `local` reads only the folder's blocks
 * that are stored here. Throws FOLDER_PAUSED.
 */
export async function folderViewOf(
  reader: FolderReader,
  top: Directory | undefined,
  { localRules, ruleCache, local }: { localRules: string; ruleCache: RuleCache; local: BlockReader },
  options: Abortable,
): Promise<FolderView> {
  const nodes = new Nodes({ reader, local, writer: discardingWriter }, options)
  const fetchDag = (cid: CID): Promise<void> => reader.fetchDag(cid, options)
  const source = { reader, fetchDag, nodes, state: { ...emptyState, top }, ruleCache }
  const lookup = new StateLookup(source, '', { isComplete: true })

  const files = (await lookup.ruleFiles(options)).map((file) => placedRules(file.name, sharedRulesOf(file)))

  const texts = [rulesText(files, undefined), localRules].filter((text) => text !== '')
  const matchers = texts.map(ignoring)
  const ignores: Ignores = (path, isFolder) => matchers.some((matches) => matches(path, isFolder))
  return { nodes, top, ignores, rulesKey: texts.length > 0 ? sha256Text(JSON.stringify(texts), 'hex') : undefined }
}

interface Filtering {
  view: FolderView
  writer: Pick<BlockWriter, 'put'>
  dropsHidden: boolean
  /** Receives the paths in the folder that are left out. */
  omissions: Omissions
}

export class FolderFilter {
  /** The directories in which nothing is left out, by a hash of their rules, path and content. */
  readonly #clean = new Lru<string, true>(cleanDirectoriesMax)

  /** The directory at `path` without its ignored, and perhaps its hidden, entries. Undefined if it has none. */
  async filtered(filtering: Filtering, directory: Directory | undefined, path: string): Promise<Part | undefined> {
    const { view, writer, dropsHidden, omissions } = filtering
    const keepsAll = view.rulesKey === undefined && !dropsHidden
    if (!directory || keepsAll) return undefined

    const key = sha256Text(`${view.rulesKey} ${dropsHidden} ${directory.unixfsRoot} ${path}`, 'hex')
    if (this.#clean.get(key)) return undefined

    const leftOutCount = (): number => omissions.ignored.length + omissions.hidden.length
    const countBefore = leftOutCount()
    const kept: [Shown, Part | undefined][] = []
    for (const shown of shownIn(await view.nodes.rows(directory.names))) {
      const inner = path === '' ? shown.name : `${path}/${shown.name}`
      if (view.ignores(inner, shown.item.type === 'folder')) omissions.ignored.push(inner)
      else if (dropsHidden && isHiddenName(shown.name)) omissions.hidden.push(inner)
      else kept.push([shown, await this.filtered(filtering, shown.below, inner)])
    }

    if (leftOutCount() === countBefore) {
      this.#clean.set(key, true)
      return undefined
    }

    const links: PackedLink[] = []
    for (const [shown, part] of kept) links.push(await linkTo(writer, shown, part))
    return await putDirectory({ profile: unixfsV1, writer }, links)
  }
}

async function linkTo(
  writer: Filtering['writer'],
  { name, item, below }: Shown,
  filtered: Part | undefined,
): Promise<PackedLink> {
  if (item.type !== 'folder') return packed({ name, cid: item.cid, tsize: item.dagBytes })
  if (below && !filtered) return packed({ name, cid: below.unixfsRoot, tsize: below.unixfsBytes })

  const { cid, tsize } = filtered ?? (await putDirectory({ profile: unixfsV1, writer }, []))
  return packed({ name, cid, tsize })
}
