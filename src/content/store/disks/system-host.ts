// Implements `DiskHost` on this machine's file systems. A disk's blocks are in a directory that is named after the
// disk's ID, and that only `mark` creates. The directory disappears when the disk is unmounted, so no write, listing or
// deletion can reach the empty mount point, or another disk at the same path.
import { mkdir, readFile, realpath, rename, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf } from '../../../base/errors.ts'
import { keepFirstError } from '../../../base/failures.ts'
import { whenFree } from '../../../base/open-files.ts'
import { type BlockFiles, DiskFiles, type DiskFilesDeps } from '../block-files.ts'
import { diskSpace } from '../disk-space.ts'
import { syncDirectory } from '../sync-directory.ts'
import type { DiskHost, DiskPlace, Marker, Registry, Volume } from './host.ts'

export const markerName = 'potluck-disk.json'
const copyName = 'disks.json'
const markerBytesMax = 65_536

export function blocksDirectory({ path, id }: Pick<DiskPlace, 'path' | 'id'>): string {
  return join(path, `potluck-${id}`)
}

export class SystemDiskHost implements DiskHost {
  readonly home: string
  readonly #deps: DiskFilesDeps

  constructor(deps: DiskFilesDeps, home: string) {
    this.#deps = deps
    this.home = home
  }

  async realPath(path: string): Promise<string | undefined> {
    const stats = await stat(path).catch(unlessAbsent)
    return stats?.isDirectory() ? await realpath(path) : undefined
  }

  async volume(path: string): Promise<Volume> {
    const space = await diskSpace(path)
    const { dev } = await stat(path, { bigint: true })
    return { ...space, device: String(dev) }
  }

  async marker(path: string): Promise<Marker | undefined> {
    const file = join(path, markerName)
    const stats = await stat(file).catch(unlessAbsent)
    if (!stats) return undefined

    const isPlausible = stats.isFile() && stats.size <= markerBytesMax
    const json = isPlausible ? await readJson(file) : null
    // Undefined means that the file has just been deleted. Null, for a damaged file, is rejected below.
    if (json === undefined) return undefined

    const marker = parseMarker(json)
    if (!marker) throw new Error(`${file} is damaged, or was written by a newer potluck`)
    return marker
  }

  async hasDirectory(place: DiskPlace): Promise<boolean> {
    const stats = await stat(blocksDirectory(place)).catch(unlessAbsent)
    return stats?.isDirectory() === true
  }

  async probe(place: DiskPlace): Promise<void> {
    const file = join(blocksDirectory(place), 'probe')
    await whenFree(() => writeFile(file, 'probe', { mode: 0o600, flush: true }))
    await rm(file, { force: true })
  }

  async mark(place: DiskPlace, marker: Marker): Promise<void> {
    await writeJson(place.path, markerName, marker)
    await mkdir(blocksDirectory(place), { mode: 0o700 }).catch((error: unknown) => {
      if (codeOf(error) !== 'EEXIST') throw error
    })
    await syncDirectory(place.path)
  }

  async erase(place: DiskPlace): Promise<void> {
    await rm(blocksDirectory(place), { recursive: true, force: true })

    const marker = await this.marker(place.path)
    if (marker?.disk === place.id) await rm(join(place.path, markerName))
  }

  files(place: DiskPlace): BlockFiles {
    return new DiskFiles(this.#deps, this.home, { directory: blocksDirectory(place), tag: place.tag })
  }

  async isUsedBy(home: string, disk: string): Promise<boolean> {
    // The former home directory may be on a dead disk or closed to this user, which must not block a move.
    const theirs = (await readJson(join(home, copyName)).catch(() => undefined)) as Partial<Registry> | undefined
    if (!theirs?.disks?.some(({ id }) => id === disk)) return false

    // Make sure that `home` is not this peer's own home directory, which a bind mount can show at a second path.
    const [other, own] = await Promise.all([stat(home, { bigint: true }), stat(this.home, { bigint: true })])
    return other.dev !== own.dev || other.ino !== own.ino
  }

  async saveCopy(registry: Registry): Promise<void> {
    this.#deps.home.requireCatalog()
    await writeJson(this.home, copyName, registry)
  }

  async loadCopy(): Promise<Registry | undefined> {
    const json = await readJson(join(this.home, copyName))
    const { store, disks } = (json ?? {}) as Partial<Registry>
    return typeof store === 'string' && Array.isArray(disks) ? { store, disks } : undefined
  }
}

function parseMarker(json: unknown): Marker | undefined {
  const { version, disk, store, home } = (json ?? {}) as Record<string, unknown>
  if (version !== 1) return undefined
  if (typeof disk !== 'string' || !/^[0-9a-f]{16}$/.test(disk)) return undefined
  if (typeof store !== 'string' || typeof home !== 'string') return undefined
  return { disk, store, home }
}

function unlessAbsent(error: unknown): undefined {
  if (!['ENOENT', 'ENOTDIR'].includes(codeOf(error) ?? '')) throw error
  return undefined
}

/** Undefined if there is no such file, and null if it is not JSON. */
async function readJson(path: string): Promise<unknown> {
  const text = await whenFree(() => readFile(path, 'utf8')).catch(unlessAbsent)
  if (text === undefined) return undefined

  try {
    return JSON.parse(text)
  } catch {
    return null
  }
}

async function writeJson(directory: string, name: string, value: object): Promise<void> {
  const temporary = join(directory, `${name}.new`)
  const text = `${JSON.stringify({ version: 1, ...value }, null, 2)}\n`

  try {
    await whenFree(() => writeFile(temporary, text, { mode: 0o600, flush: true }))
    await rename(temporary, join(directory, name))
  } catch (error) {
    await rm(temporary, { force: true }).catch(keepFirstError)
    throw error
  }

  await syncDirectory(directory)
}
