// Asks for *shortages*, the cluster's reports of content that lacks copies, and merges them. There is one for plain
// content, and one for the vault, which has the encrypted content of private folders.
import type { Abortable } from '../../base/abort.ts'
import type { Shortage } from '../../content/pins/ports.ts'
import { joinOnOneSite } from '../../content/pins/verdict.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { isPrivateId } from '../../network/rights/statement.ts'
import type { Online } from '../node/online.ts'
import type { SiteFacts } from './off-site.ts'
import type { SafetyFacts } from './safety.ts'

type Pins = Online['components']['pins']
type ShortageQuery = Abortable & { except: readonly string[]; hasSites: boolean }

/** The shortage of plain content, which a storage machine does not have, and then that of the vault, if it is open. */
export function askForShortages(
  online: Pick<Online, 'components' | 'folders'>,
  query: ShortageQuery,
  { vault, isStorage }: { vault: Pins | undefined; isStorage: boolean },
): Promise<Shortage[]> {
  const answers: Promise<Shortage>[] = []
  if (!isStorage) answers.push(plainShortage(online, query))
  if (vault) answers.push(vault.shortage(query))

  return Promise.all(answers)
}

/** Combines the result of `askForShortages`. */
export function summarizeShortages(
  shortages: readonly Shortage[],
  { isStorage }: { isStorage: boolean },
): { waiting: SafetyFacts['waiting']; unavailable: Shortage['down']; isOnlyPrivateShort: boolean } {
  const waiting = jointShortage(shortages)
  if (isStorage) {
    const [vault] = shortages
    return { waiting, unavailable: undefined, isOnlyPrivateShort: vault?.pins === 0 }
  }

  // `down` is the content of which no online member has a complete copy. Only plain content is searched for lost files,
  // because the groups of private folders do not say which folder they belong to.
  const [plain] = shortages
  return { waiting, unavailable: plain?.down, isOnlyPrivateShort: plain?.pins === 0 }
}

/**
 * The missing copies of unencrypted content, except in folders that have since been made private. Those folders are
 * looked up only if something lacks a copy.
 */
async function plainShortage(
  { components: { pins }, folders }: Pick<Online, 'components' | 'folders'>,
  shortageQuery: ShortageQuery,
): Promise<Shortage> {
  const all = await pins.shortage(shortageQuery)

  const hasFolderInOneZone = all.sites?.onOne.some(({ isFolder }) => isFolder)
  const isShort = all.pins > 0 || all.isCopying || hasFolderInOneZone
  if (!isShort) return all

  const convertedIds = (await folders?.conversions.replaced(shortageQuery)) ?? []
  if (convertedIds.length === 0) return all

  const { sites, ...rest } = await pins.shortage({
    ...shortageQuery,
    except: [...shortageQuery.except, ...convertedIds],
  })
  if (!sites) return rest

  // `except` does not apply to the list of content that is in only one zone (`onOne`), so filter that here.
  const onOne = sites.onOne.filter(({ set = '' }) => !convertedIds.includes(set))
  return { ...rest, sites: { ...sites, onOne } }
}

/**
 * Merges the reports of content that is in only one zone. A report names its folder by an ID (`set`). A folder that was
 * merged from others has several IDs, but counts once.
 */
export function siteFacts(
  all: readonly Shortage[],
  openFolders: readonly OpenFolder[],
): Pick<SiteFacts, 'onOne' | 'silent'> {
  const reports = all.flatMap(({ sites }) => sites?.onOne ?? [])
  const byFolder = reports.map((report) => {
    const folder = openFolders.find(({ ids }) => ids.includes(report.set ?? ''))
    return { ...report, set: folder?.options.id ?? report.set, name: folder?.options.name ?? report.name }
  })

  const onOne = joinOnOneSite(byFolder).map((report) => {
    const isPrivate = isPrivateId(report.set ?? '')
    // A plain folder with the name of a private one may have been shared by mistake.
    const isNamesake =
      !isPrivate && openFolders.some((folder) => folder.isPrivate && folder.options.name === report.name)
    return { ...report, isPrivate, isNamesake }
  })

  return { onOne, silent: all.flatMap(({ sites }) => sites?.silent ?? []) }
}

function jointShortage(all: readonly Shortage[]): Omit<Shortage, 'down' | 'sites'> {
  const folderCount = all.reduce((sum, { folders = 0 }) => sum + folders, 0)
  const isPartial = all.some((shortage) => shortage.isPartial)

  return {
    pins: all.reduce((sum, { pins }) => sum + pins, 0),
    reasons: all.flatMap(({ reasons }) => reasons),
    ...(folderCount > 0 && { folders: folderCount }),
    unreached: [...new Set(all.flatMap(({ unreached }) => unreached))],
    ...(isPartial && { isPartial }),
    isCopying: all.some(({ isCopying }) => isCopying),
    backlogs: all.flatMap(({ backlogs = [] }) => backlogs),
    doubt: all.find(({ doubt }) => doubt)?.doubt,
  }
}
