// `potluck export` and `potluck import`: exchange content with other IPFS programs as CAR files.

import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { Readable } from 'node:stream'
import { CID } from 'multiformats/cid'
import { option } from '../../advice/option.ts'
import type { Imported } from '../../api/content.ts'
import type { Peer } from '../../api/operations.ts'
import { useFallback } from '../../base/failures.ts'
import { systemRandom } from '../../base/random.ts'
import { advise } from '../../base/suggestions.ts'
import { FilesError } from '../../content/files/errors.ts'
import { carOf, carRoots } from '../../content/files/read/car.ts'
import { writeWhole } from '../../content/files/write/temporary.ts'
import { lastName } from '../../core/ref.ts'
import { formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import type { Context } from '../context.ts'
import { define, onAnyPeer, type Register } from '../define.ts'
import { pinFlags, pinOptionsOf } from '../pin-flags.ts'
import { sourceAt } from '../source.ts'
import { type Target, targetAt, writeToStream } from '../target.ts'
import { importKubo, kuboFlags } from './import-kubo.ts'

export const registerCar: Register = (parent) => {
  define(parent, {
    name: 'export',
    args: '<ref>',
    summary: 'export content as a CAR v1 file',
    flags: [
      ['-o, --output <file>', "output file; '-' is stdout (default: the last segment of REF, plus .car)"],
      ['--overwrite', 'replace a file that is no CAR of the same root'],
    ],
    examples: ['potluck export bafy… -o photos.car', 'potluck export bafy… -o - | ssh other potluck import -'],
    async action(context, [ref = ''], flags) {
      const path = (flags.output as string | undefined) ?? `${lastName(ref)}.car`
      const target = await targetAt(path)

      await using peer = await context.readingPeer('export')
      const { cid, size } = await writeCar(context, peer, ref, { path, target, overwrite: flags.overwrite === true })
      if (target !== 'stdout')
        await context.output.result({ cid, path: resolve(path), size }, `${path}  ${formatSize(size)}`)
    },
  })

  define(parent, {
    name: 'import',
    args: '[file...]',
    summary: "import CAR files (v1 or v2) and pin their roots, or move a Kubo node in; '-' reads stdin",
    flags: [...pinFlags, ['--no-pin', 'do not pin the roots, so gc may delete them'], ...kuboFlags],
    examples: [
      'potluck import photos.car',
      'potluck import part-*.car     one DAG in several files',
      'curl https://example.org/x.car | potluck import -',
      'potluck import --from-kubo http://127.0.0.1:5001 --repo ~/.ipfs',
    ],
    async action(context, files, flags) {
      const url = kuboUrlIn(files, flags)
      if (url === undefined) await importCars(context, files, flags)
      else await importKubo(context, url, flags)
    },
  })
}

/** Undefined if the command imports CAR files. Throws REQUEST_INVALID if it mixes both forms, or has neither. */
function kuboUrlIn(files: readonly string[], flags: Record<string, unknown>): string | undefined {
  const {
    fromKubo,
    auth,
    repo,
    clusterState,
    publish,
    private: isPrivate,
    yes,
    skipInvalid,
    dryRun,
    pin,
    ...forCars
  } = flags
  const invalid = (why: string): NodeError => new NodeError('REQUEST_INVALID', why)

  if (fromKubo !== undefined) {
    const hasCarInput = files.length > 0 || pin === false || Object.keys(forCars).length > 0
    if (hasCarInput) throw invalid('--from-kubo takes no files, and none of the flags for their pins')
    return String(fromKubo)
  }

  if ([auth, repo, clusterState, publish, isPrivate, yes, skipInvalid, dryRun].some((value) => value !== undefined))
    throw invalid(
      '--auth, --repo, --cluster-state, --publish, --private, --yes, --skip-invalid and --dry-run need --from-kubo',
    )
  if (files.length === 0) throw invalid("missing required argument 'file'")
  return undefined
}

const importCars = onAnyPeer('import', async ({ peer, output, signal }, files, flags) => {
  const options = { ...pinOptionsOf(flags, output, files.length), pin: flags.pin !== false, signal }
  /** The roots whose other blocks may be in a later file, with the sums of the files that have named them. */
  const incomplete = new Map<string, Imported>()

  const note = async (latest: Imported): Promise<void> => {
    const { blocks = 0, bytes = 0 } = incomplete.get(latest.cid) ?? {}
    const imported = { ...latest, blocks: blocks + latest.blocks, bytes: bytes + latest.bytes }
    if (imported.incomplete) return void incomplete.set(imported.cid, imported)

    incomplete.delete(imported.cid)
    await output.result(imported, `${imported.cid}  ${imported.blocks} blocks, ${formatSize(imported.bytes)}`)
    if (imported.note) output.say(imported.note)
  }

  for (const [index, file] of files.entries()) {
    const source = await sourceAt(file)
    // The size is unknown for stdin, and for a pipe or device, which reports 0.
    const total = file === '-' ? undefined : (await stat(file)).size || undefined
    const roots = await peer.importCar(source, {
      ...options,
      ...(index < files.length - 1 && { more: true }),
      onProgress: (progress) => output.progress(progress.phase === 'reading' ? { ...progress, total } : progress),
    })

    if (roots.length === 0 && files.length === 1)
      output.say(`${file} names no root, so nothing is pinned, and gc may delete its blocks`)
    else if (roots.length === 0)
      output.say(`${file} names no root, so gc may delete those of its blocks that no pin has`)

    for (const imported of roots) await note(imported)
  }

  // A CAR without blocks pins a root that the last file has not named.
  for (const cid of [...incomplete.keys()]) {
    const [imported] = await peer.importCar(carOf([CID.parse(cid)], []), { ...options, onProgress: output.progress })
    await note(imported!)
  }
})

/** Enough bytes to contain the header of a CAR with one root. */
const headerBytes = 4_096

/** Writes the CAR. The target `place` is an ordinary file, which is written atomically; the others are streams. */
async function writeCar(
  { signal, output }: Context,
  peer: Peer,
  ref: string,
  { path, target, overwrite }: { path: string; target: Target; overwrite: boolean },
): Promise<{ cid: string; size: number }> {
  let size = 0
  let beginning: Uint8Array = new Uint8Array()
  const measured = async function* () {
    for await (const bytes of peer.exportCar(ref, { signal, onProgress: output.progress })) {
      size += bytes.byteLength
      if (target === 'place') output.progress({ phase: 'writing', done: size, unit: 'bytes', note: path })
      if (size === bytes.byteLength && target === 'place' && !overwrite) await requireReplaceable(path, bytes)
      if (beginning.byteLength < headerBytes) beginning = Buffer.concat([beginning, bytes])
      yield bytes
    }
  }

  if (target === 'place') await writeWhole({ random: systemRandom }, path, measured())
  else await writeToStream(output, { path, target }, measured())

  // The REF may be a name, so read the root CID from the CAR's header.
  const [root] = await carRoots(Readable.from([beginning]))
  return { cid: String(root), size }
}

/** Throws TARGET_EXISTS if `path` is a file with other content than the CAR that begins with `header`. */
async function requireReplaceable(path: string, header: Uint8Array): Promise<void> {
  const stats = await stat(path).catch(useFallback)
  if (!stats?.isFile() || stats.size === 0) return

  const [root] = await carRoots(Readable.from([header]))
  const earlier = await carRoots(createReadStream(path, { end: headerBytes })).catch(useFallback)
  if (earlier?.length === 1 && earlier[0]!.equals(root)) return

  throw new FilesError(
    'TARGET_EXISTS',
    advise`'${path}' exists and has other content; ${option('overwrite')} replaces it`,
  )
}
