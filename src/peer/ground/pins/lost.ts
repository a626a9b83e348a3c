// Lists the files of pins and folders that the online members cannot supply completely. It examines only content whose
// coordinators, the members that audit its copies, report that some part has no proven copy.
import { CID } from 'multiformats/cid'
import type { LostFiles, PinInfo } from '../../../api/pins.ts'
import type { Abortable } from '../../../base/abort.ts'
import { incompleteFiles } from '../../../content/files/read/incomplete.ts'
import { listDirectory } from '../../../content/files/read/list.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import { PinsError } from '../../../content/pins/errors.ts'
import type { Shortage } from '../../../content/pins/ports.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader } from '../../../core/ports.ts'
import type { Components } from '../../node/assemble.ts'
import type { Online } from '../../node/online.ts'

type NamedLoss = LostFiles & { name: string }

/** Undefined if every file of the pin is available. A directory that cannot be listed counts as one file. */
export async function lostFilesOfPin(
  { pins, exchange }: Pick<Components, 'pins' | 'exchange'>,
  { cid: cidText, label = cidText }: Pick<PinInfo, 'cid' | 'label'>,
  options: Abortable & { isStalled?: boolean },
): Promise<LostFiles | undefined> {
  const root = CID.parse(cidText)
  const losses = await pins.losses(root, options)
  if (!losses) return undefined

  await using session = exchange.session(root, undefined, options)
  const reader = probingReader(pins, session)

  let files = 0
  const paths: string[] = []
  const noteLost = (path: string): void => {
    options.signal?.throwIfAborted()
    if (files < limits.lostPathsNamed) paths.push(path)
    files++
  }

  const allFiles = filesOfPin(root, { reader, label, options, onUnlisted: noteLost })
  for await (const { path } of incompleteFiles({ ...losses, reader }, allFiles, options)) noteLost(path)

  return files > 0 ? { files, versions: 0, paths: paths.sort(), away: losses.away } : undefined
}

/** Asks whether any member has a block before fetching it, because a fetch would only fail after its timeout. */
function probingReader(pins: Components['pins'], session: BlockReader): BlockReader {
  return {
    isKnownLeaf: (cid) => session.isKnownLeaf?.(cid) === true,
    async get(cid, options) {
      const { absent } = await pins.pool.groups.probe([cid], options)
      if (absent.length > 0) throw new PinsError('NOT_KEPT', `no member has ${cid}`)
      return await session.get(cid, options)
    },
  }
}

interface PinWalk {
  reader: BlockReader
  /** Stands for the path of the pin's root. */
  label: string
  options: Abortable
  /** Called with the path of each directory that cannot be listed. */
  onUnlisted: (path: string) => void
}

async function* filesOfPin(root: CID, walk: PinWalk): AsyncGenerator<{ cid: CID; path: string }> {
  // An unreadable root is reported as one lost file.
  const top = await resolvePath(walk.reader, { root, path: [] }, walk.options).catch(() => undefined)
  if (top?.type === 'directory') yield* filesIn(root, '', walk)
  else yield { cid: root, path: walk.label }
}

async function* filesIn(directory: CID, above: string, walk: PinWalk): AsyncGenerator<{ cid: CID; path: string }> {
  try {
    for await (const { name, cid, type } of listDirectory(walk.reader, directory, walk.options)) {
      if (type === 'directory') yield* filesIn(cid, `${above}${name}/`, walk)
      else yield { cid, path: above + name }
    }
  } catch {
    walk.onUnlisted(above || walk.label)
  }
}

/** Examines the pins and folders in `down`, which have parts without a proven copy. Open folders are skipped. */
export async function lostContent(
  { components, folders }: Pick<Online, 'components' | 'folders'>,
  down: NonNullable<Shortage['down']>,
  { signal = new AbortController().signal }: Abortable,
): Promise<NamedLoss[]> {
  const ofPin = async (cid: string): Promise<NamedLoss | undefined> => {
    const pin = await components.pins.status(CID.parse(cid), { signal })
    const lost = pin && (await lostFilesOfPin(components, pin, { signal }))
    return lost && { name: pin.label ?? cid, ...lost }
  }

  const ofFolder = async (name: string): Promise<NamedLoss | undefined> => {
    using handle = folders?.get(name) ? undefined : await folders?.read(name, signal)
    const status = await handle?.folder.replication.status({ signal })
    const lost = status?.lost
    return lost?.files ? { name, ...lost } : undefined
  }

  // Ignore failures: content that cannot be examined is still reported as having too few copies.
  const outcomes = await Promise.allSettled([...down.pins.map(ofPin), ...down.folders.map(ofFolder)])
  signal.throwIfAborted()

  const found: NamedLoss[] = []
  for (const outcome of outcomes) {
    if (outcome.status === 'fulfilled' && outcome.value) found.push(outcome.value)
  }
  return found
}
