// Finds the entries that an argument of `deny add` or `deny rm` means. Content is denied by its CIDs, so that no other
// path leads to it, and a directory that can change by its place too. An IPNS or DNS name is denied itself.
import { isAbsolute, relative, resolve, sep } from 'node:path'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { futurePath } from '../../../content/files/system/disk.ts'
import { isWithin } from '../../../content/files/write/names.ts'
import { parseCid } from '../../../core/cid.ts'
import { normalizeRef } from '../../../core/input/pasted-ref.ts'
import { quoted } from '../../../core/input/text.ts'
import { limits } from '../../../core/limits.ts'
import { NodeError } from '../../home/errors.ts'
import { parseRule, ruleFor } from '../../node/deny/format.ts'
import { placeOf, placeOnDisk } from '../../node/deny/places.ts'
import type { Entry } from '../../node/deny/record.ts'
import { isEmptyContent } from '../../node/deny/rule-group.ts'
import { meaningOf as meaningAtGate } from '../../sharing/gate/argument.ts'
import { type Search, type Target, type TargetDeps, targetsOfPath, targetsOfRef } from './targets.ts'
import { refOfUrlPath } from './url-path.ts'

export interface Meaning {
  entries: Entry[]
  note?: string
}

type Options = Search & { cwd: string | undefined }

/** An exception, a double hash or a prefix. */
const onlyRule = /^!|^\/\/|^\/ip(fs|ns|ld)\/.*\*$/

/** Throws REQUEST_INVALID, and as resolving a REF does. */
export async function meaningOf(deps: TargetDeps, given: string, options: Options): Promise<Meaning> {
  if (given.length > limits.refCharactersMax) throw new NodeError('REQUEST_INVALID', `${quoted(given)} is too long`)
  if (onlyRule.test(given)) return { entries: [ruleEntry(given, given)] }
  if (given.endsWith('*') && parseCid(given.split('/', 1)[0])) return { entries: [ruleEntry(`/ipfs/${given}`, given)] }

  const ref = refOfUrlPath(given)
  const [, name, below = ''] = /^\/ipns\/([^/]+)(.*)$/s.exec(normalizeRef(ref)) ?? []
  if (name === undefined) return await contentMeant(deps, { given, ref }, options)

  const names = below.split('/').filter(Boolean)
  const entry = ruleEntry(ruleFor(`/ipns/${name}`, names), given)
  if (names.length === 0)
    return { entries: [entry], note: `${given} is a name; what it points to is still served by its CID` }

  try {
    const content = await refMeant(deps, { given, ref }, options)
    return { ...content, entries: [entry, ...content.entries] }
  } catch (error) {
    options.signal.throwIfAborted()
    if (codeOf(error) === 'PATH_NOT_FOUND') throw error
    return { entries: [entry], note: `only the path ${given} is denied, and not its content: ${sentenceOf(error)}` }
  }
}

/** As for `link` and `publish`, the argument may be a path on this machine. */
async function contentMeant(
  deps: TargetDeps,
  { given, ref }: { given: string; ref: string },
  options: Options,
): Promise<Meaning> {
  const { cwd, signal } = options
  const meaning = await meaningAtGate(deps, ref, { cwd, prefersRef: true, signal }).catch((error: unknown) => ({
    kind: 'refused' as const,
    error,
  }))

  if (meaning.kind === 'refused') return await formerPathMeant(deps, ref, meaning.error, options)
  if (meaning.kind === 'ref') {
    const { folder } = meaning
    return await refMeant(
      deps,
      { given: folder === undefined ? given : meaning.ref, ref: meaning.ref, folder },
      options,
    )
  }

  const { outgoing } = meaning
  const { path } = outgoing
  const found = meaningOfTargets(path, await targetsOfPath(deps, { path, outgoing }, options))
  if (outgoing.isFolder)
    found.entries.push({ kind: 'place', ...placeOnDisk(path), folderIds: undefined, ref: path, item: undefined })
  return found
}

/** For a path that has been deleted or ignored since it was given out. Throws `refusal` for any other argument. */
async function formerPathMeant(deps: TargetDeps, given: string, refusal: unknown, options: Options): Promise<Meaning> {
  const { cwd } = options
  const isPath = isAbsolute(given) || (cwd !== undefined && isAbsolute(cwd) && /^\.\.?[\\/]/.test(given))
  if (!isPath) throw refusal

  const path = await futurePath(resolve(cwd ?? sep, given))
  const open = deps.folders()?.all() ?? []
  const shared = open.find(({ options }) => options.path && isWithin(path, options.path))?.options
  if (shared) {
    const ref = [shared.name, ...relative(shared.path!, path).split(sep)].join('/')
    return await refMeant(deps, { given: ref, ref, folder: shared.name }, options)
  }

  const targets = await targetsOfPath(deps, { path, outgoing: undefined }, options)
  if (targets.length > 0) return meaningOfTargets(path, targets)

  // A name may begin with a slash, as that of the file tree does.
  return await refMeant(deps, { given, ref: given }, options).catch((error: unknown) => {
    throw ['REF_NOT_FOUND', 'REF_INVALID'].includes(codeOf(error) ?? '') ? refusal : error
  })
}

async function refMeant(
  deps: TargetDeps,
  { given, ...argument }: { given: string; ref: string; folder?: string | undefined },
  search: Search,
): Promise<Meaning> {
  const found = await targetsOfRef(deps, argument, search)
  const meaning = meaningOfTargets(given, found.targets)

  const place = found.targets.some(({ isDirectory }) => isDirectory) ? placeOf(found.given) : undefined
  if (place) meaning.entries.push({ kind: 'place', ...place, folderIds: place.folderIds, ref: given, item: found.item })
  return meaning
}

function meaningOfTargets(given: string, found: readonly Target[]): Meaning {
  const targets = found.filter(({ root }) => !isEmptyContent(root))
  if (targets.length === 0)
    throw new NodeError('REQUEST_INVALID', `${quoted(given)} is empty, and so has the CID of everything else that is`)

  const entries = targets.map(({ root, path }) => ruleEntry(ruleFor(`/ipfs/${root}`, path), given))
  if (targets.some(({ path }) => path.length > 0))
    return { entries, note: `${given} is not stored here, so its path is denied` }

  const note = `${given} is a directory, whose files are still served where other content has them; to prevent that, deny the files`
  return { entries, ...(targets.some(({ isDirectory }) => isDirectory) && { note }) }
}

function ruleEntry(rule: string, ref: string): Entry {
  if (parseRule(rule)) return { kind: 'rule', rule, ref }

  const forms = '/ipfs/CID/PATH, /ipns/NAME/PATH or //HASH, where a path may end with * and an exception begins with !'
  throw new NodeError('REQUEST_INVALID', `${quoted(rule)} is not a valid rule; the forms are ${forms}`)
}
