// The home directory holds a peer's identity, cluster secret, settings and blocks. This module handles the names and
// permissions of its files; it does not open the store or the network.

import { readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { option } from '../../advice/option.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { keepFirstError } from '../../base/failures.ts'
import { whenFree } from '../../base/open-files.ts'
import { platform } from '../../base/platform.ts'
import { sharingRetry } from '../../base/sharing-retry.ts'
import { advise } from '../../base/suggestions.ts'
import { decodeText } from '../../base/text-file.ts'
import { makeFolders } from '../../content/files/system/make-folders.ts'
import { diskSpace } from '../../content/store/disk-space.ts'
import { syncDirectory } from '../../content/store/sync-directory.ts'
import type { DiskSpace } from '../../core/reserves.ts'
import { restrictToUser } from './access-list.ts'
import { NodeError } from './errors.ts'
import { expandPath } from './local-path.ts'

export interface ApiFile {
  /** `http://127.0.0.1:5101` */
  address: string
  token: string
  /** Process id of the running peer. */
  pid: number
  /** The peer's version of potluck. Absent up to 0.7.0. */
  version?: string
}

/** The files that tie a home directory to a cluster. */
export type HomeFile = 'cluster.key' | 'identity.key' | 'config.json'

/**
 * `public-identity.key` is the identity under which this machine serves published content. `page.key` is the salt of
 * the page's sessions since the last logout.
 */
export type KeyFile = 'identity.key' | 'cluster.key' | 'public-identity.key' | 'page.key'

/** The directory of the stores for fetches from outside the cluster. */
export const outsideStores = 'outside'

const changeFile = 'change.json'
const retry = sharingRetry()

export class Home {
  /** Absolute path. */
  readonly path: string
  #requireSame: (() => void) | undefined
  #lacksAccessList = false

  constructor(path: string) {
    this.path = resolve(path)
  }

  /**
   * Runs `requireSame` before files are read or written, until the returned function is called. The callback must
   * throw if the directory was removed or replaced, so that a running peer never uses another home directory's secrets.
   */
  guard(requireSame: () => void): () => void {
    this.#requireSame = requireSame
    return () => {
      this.#requireSame = undefined
    }
  }

  at(name: string): string {
    return join(this.path, name)
  }

  /** The space on the disk that holds this directory. */
  space(): Promise<DiskSpace> {
    return diskSpace(this.path)
  }

  /**
   * True if the directory does not exist or has none of potluck's files. False if it cannot be listed for another
   * reason; opening it then reports the error.
   */
  async isMissing(): Promise<boolean> {
    const own = ['catalog', 'blocks', 'config.json', 'identity.key', 'cluster.key', 'lock', 'follows', changeFile]
    return await readdir(this.path).then(
      (names) => !names.some((name) => own.includes(name)),
      (error) => codeOf(error) === 'ENOENT',
    )
  }

  /** Creates the directory if it is missing, accessible only to its owner. Throws HOME_INVALID. */
  async make(): Promise<void> {
    this.#requireSame?.()
    try {
      await makeFolders(this.path, { mode: 0o700 })
      if (!platform.hasModes && (await readdir(this.path)).length === 0) await restrictToUser(this.path, 'directory')
    } catch (error) {
      throw new NodeError('HOME_INVALID', `the home directory ${this.path} cannot be created: ${sentenceOf(error)}`, {
        cause: error,
      })
    }
  }

  /** True if other users may be able to read the keys, as on FAT. On Windows this is known only after a write. */
  async exposesKeys(): Promise<boolean> {
    if (!platform.hasModes) return this.#lacksAccessList

    const modeOf = async (name: string): Promise<number> => {
      // A key that does not exist exposes nothing.
      const stats = await stat(this.at(name)).catch(() => undefined)
      return stats?.mode ?? 0
    }

    const keyModes = (await modeOf('identity.key')) | (await modeOf('cluster.key'))
    const mayOthersRead = (keyModes & 0o044) !== 0
    if (!mayOthersRead) return false

    const mayOthersEnter = ((await modeOf('.')) & 0o011) !== 0
    return mayOthersEnter
  }

  /** The decoded content of a key file, or undefined if the file does not exist. */
  async readSecret(name: KeyFile): Promise<Uint8Array | undefined> {
    const text = await this.#read(name)
    if (text === undefined) return undefined

    const bytes = Buffer.from(text.trim(), 'base64url')
    if (bytes.byteLength === 0)
      throw new NodeError('HOME_INVALID', `${this.at(name)} is empty or damaged; restore it from a backup`)
    return new Uint8Array(bytes)
  }

  async writeSecret(name: KeyFile, secret: Uint8Array): Promise<void> {
    await this.#write(name, secretText(secret))
  }

  async readFile(name: HomeFile): Promise<string | undefined> {
    return await this.#read(name)
  }

  /**
   * Replaces a file, or removes it if `text` is null. An old key is irreplaceable, so it is kept as `NAME.previous`.
   */
  async replace(name: HomeFile, text: string | null): Promise<void> {
    const old = await this.#read(name)
    if (old === (text ?? undefined)) return

    if (old !== undefined && name !== 'config.json') await this.#write(`${name}.previous`, old)
    if (text === null) await this.#remove(name)
    else await this.#write(name, text)
  }

  /** Reads the journal of a pending change, if there is one; see change.ts. */
  async readChange(): Promise<string | undefined> {
    return await this.#read(changeFile)
  }

  async writeChange(text: string): Promise<void> {
    await this.#write(changeFile, text)
  }

  async removeChange(): Promise<void> {
    await this.#remove(changeFile)
  }

  async readApi(): Promise<ApiFile | undefined> {
    const text = await this.#read('api.json')
    if (text === undefined) return undefined

    try {
      return JSON.parse(text) as ApiFile
    } catch {
      return undefined
    }
  }

  async writeApi(api: ApiFile): Promise<void> {
    await this.#write('api.json', `${JSON.stringify(api)}\n`)
  }

  /** Removes api.json only if it has our token. Another peer may have replaced it after the lock file was deleted. */
  async removeApi({ token }: Pick<ApiFile, 'token'>): Promise<void> {
    const text = await readFile(this.at('api.json'), 'utf8').catch(() => '')
    if (text.includes(token)) await retry(() => rm(this.at('api.json'), { force: true }))
  }

  /** The certificate that the peer made for paired devices, with its key. */
  async readDeviceCertificate(): Promise<string | undefined> {
    return await this.#read('devices.pem')
  }

  async writeDeviceCertificate(pem: string): Promise<void> {
    await this.#write('devices.pem', pem)
  }

  async readConfig(): Promise<string | undefined> {
    return await this.#read('config.json')
  }

  async writeConfig(text: string): Promise<void> {
    await this.#write('config.json', text)
  }

  async #read(name: string): Promise<string | undefined> {
    this.#requireSame?.()
    try {
      const bytes = await retry(() => whenFree(() => readFile(this.at(name))))
      return name === 'config.json' ? decodeText(bytes) : bytes.toString()
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return undefined

      const code = error instanceof SyntaxError ? 'CONFIG_INVALID' : 'HOME_INVALID'
      const hint =
        codeOf(error) === 'EACCES'
          ? advise`; if its peer runs as root or another user, use sudo with ${option('home')}`
          : ''
      throw new NodeError(code, advise`${this.at(name)} cannot be read: ${sentenceOf(error)}${hint}`, { cause: error })
    }
  }

  async #remove(name: string): Promise<void> {
    this.#requireSame?.()
    await retry(() => rm(this.at(name), { force: true }))
    await syncDirectory(this.path)
  }

  // Writes a temporary file, syncs it and renames it: a crash leaves the old file or the new one, never half of one.
  async #write(name: string, text: string): Promise<void> {
    this.#requireSame?.()
    const path = this.at(name)
    const temporary = `${path}.new`

    try {
      const write = (content: string, flag: string): Promise<void> =>
        retry(() => whenFree(() => writeFile(temporary, content, { flag, mode: 0o600, flush: true })))

      // Without modes, as on Windows, restrict the file while it is empty. `r+` then writes into that same file.
      if (!platform.hasModes) {
        await write('', 'w')
        this.#lacksAccessList = !(await restrictToUser(temporary, 'file'))
      }

      await write(text, platform.hasModes ? 'w' : 'r+')
      await retry(() => rename(temporary, path))
      await syncDirectory(this.path)
    } catch (error) {
      await rm(temporary, { force: true }).catch(keepFirstError)
      throw new NodeError('HOME_INVALID', `${path} cannot be written: ${sentenceOf(error)}`, { cause: error })
    }

    this.#requireSame?.()
  }
}

/** Encodes a secret for its key file. */
export function secretText(secret: Uint8Array): string {
  return `${Buffer.from(secret).toString('base64url')}\n`
}

/** `--home`, else `$POTLUCK_HOME`, else `~/.potluck`. */
export function homePath(flag: string | undefined, env: Record<string, string | undefined>): string {
  return resolve(expandPath(flag ?? env.POTLUCK_HOME ?? join(homedir(), '.potluck')))
}
