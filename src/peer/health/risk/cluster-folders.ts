// Goes through the cluster's folders for the risk report: what each would lose, and from which machines it could be
// restored. `sets` says for each folder ID whether its blocks survive (folder-sets.ts).
import type { Obstacle, RiskFinding, RiskFolder } from '../../../api/risk.ts'
import { withDeadline } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { acceptPartial } from '../../../core/inconclusive.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Components } from '../../node/assemble.ts'
import type { Online } from '../../node/online.ts'
import { joinedSurvivors, lastReaderRisk } from './access-risk.ts'
import { RiskTally, riskFinding } from './decide.ts'
import type { Check } from './evidence.ts'
import { levels } from './exposure.ts'
import { contentRisk, type FolderCheck } from './folder-risk.ts'
import type { GroupSet } from './folder-sets.ts'
import { riskLimits } from './limits.ts'
import type { Section } from './record-risk.ts'

interface KnownFolder {
  name: string
  ids: readonly string[]
  /** Set if the folder is open on this machine. */
  open?: OpenFolder
}

export async function folderRisk(
  online: Online,
  sets: Map<string, GroupSet>,
  check: FolderCheck,
): Promise<Section & { sources: RiskFolder[] }> {
  const { components } = online
  const { ledger } = components
  const all = await foldersOf(online, check)
  const soleReads = ledger.soleReaderOf(...check.targets)
  const isPrivate = (id: string): boolean => ledger.state.folders.has(id)

  const readerRisk = (id: string): Promise<RiskFinding[]> => lastReaderRisk(online, { id, soleReads }, check)

  const findings: RiskFinding[] = []
  for (const folder of all) {
    const { name, ids } = folder
    const content = await checkContent(online, folder, sets, check)
    if (check.isZone && !ids.some(isPrivate)) addStorageObstacles(content, components, check)

    const ofReaders = (await Promise.all(ids.map(readerRisk))).flat()
    for (const finding of [...content, ...ofReaders]) findings.push({ ...finding, folder: name })
  }

  // Private folders that this machine cannot read are judged only by their encrypted groups.
  const readable = all.filter(({ open }) => open?.access !== 'none')
  const readableIds = new Set(readable.flatMap(({ ids }) => ids))
  const unreadableSets = [...sets].filter(([id]) => !readableIds.has(id) && isPrivate(id))
  const encrypted = new RiskTally('encrypted')
  for (const [id, set] of unreadableSets) {
    encrypted.add(set, undefined, set.exposedBytes)
    findings.push(...(await readerRisk(id)))
  }

  const sources = all.filter(({ open }) => open?.access !== 'none').map((folder) => sourcesOf(online, folder, sets))
  return { checked: all.length + unreadableSets.length, findings: [...findings, ...encrypted.findings], sources }
}

/** The risk to a folder's content. One that is not open here is read only if some of its groups are exposed. */
function checkContent(
  online: Online,
  { name, ids, open }: KnownFolder,
  sets: Map<string, GroupSet>,
  check: FolderCheck,
): Promise<RiskFinding[]> {
  const work = async (signal: AbortSignal): Promise<RiskFinding[]> => {
    if (open?.access === 'none') return []
    if (open) return await contentRisk(open, { ...check, signal })

    const privateId = ids.find((id) => online.components.ledger.state.folders.has(id))
    using view = await online.folders!.read(privateId ?? name, signal)
    return await contentRisk(view.folder, { ...check, signal })
  }

  const isExposed = ids.some((id) => (sets.get(id)?.level ?? levels.proven) !== levels.proven)
  const needsCheck = open !== undefined || isExposed
  const checking: Promise<RiskFinding[]> = needsCheck
    ? withDeadline(check.clock, riskLimits.folderMs, 'the check', work, check)
    : Promise.resolve([])

  return checking.catch((error: unknown) => {
    check.signal.throwIfAborted()
    return [riskFinding('unchecked', 'unknown', { why: sentenceOf(error) })]
  })
}

function addStorageObstacles(findings: readonly RiskFinding[], components: Components, check: Check): void {
  for (const finding of findings) {
    if (finding.kind === 'files' || finding.kind === 'versions')
      finding.obstacles = [...finding.obstacles, ...onlyStorage(components, check)]
  }
}

/** The machines from which a folder could be restored. */
function sourcesOf(
  { components: { ledger }, machines }: Online,
  { name, ids }: KnownFolder,
  sets: Map<string, GroupSet>,
): RiskFolder {
  const groups = ids.flatMap((id) => sets.get(id)?.survivors ?? [])
  return {
    name,
    private: ids.some((id) => ledger.state.folders.has(id)),
    holders: Array.from(new Set(groups.flat()), (peer) => machines.names.get(peer) ?? peer).sort(),
    complete: groups.length > 0 && groups.every(({ length }) => length > 0),
  }
}

/** If only storage machines would survive, one obstacle for each: they keep no plain folders. */
function onlyStorage({ members, ledger }: Components, check: Check): Obstacle[] {
  const survivors = joinedSurvivors(members, check)
  if (survivors.some((peer) => ledger.roleOf(peer) !== 'storage')) return []

  return survivors.map((peerId) => ({ reason: 'plain', peerId }))
}

/** The folders that are open here, and the others that this machine can read. */
async function foldersOf({ folders, components: { ledger } }: Online, { self, signal }: Check): Promise<KnownFolder[]> {
  const here = (folders?.all() ?? []).map((open) => ({ name: open.options.name, ids: open.ids, open }))
  if (!folders || ledger.roleOf(self) === 'storage') return here

  const openIds = new Set(here.flatMap(({ ids }) => ids))
  // The listings of pins and groups report the silent members.
  const clusterFolders = acceptPartial(await folders.known({ signal }))
  return [...here, ...clusterFolders.filter(({ ids }) => !ids.some((id) => openIds.has(id)))]
}
