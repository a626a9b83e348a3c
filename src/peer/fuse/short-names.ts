// The FUSE binding cannot list a name of over 255 bytes, so such an entry is listed as `STEM (~HASH).EXT`. The entry
// can be opened by either name.
import { Lru } from '../../base/lru.ts'
import { sha256Text } from '../../core/block.ts'
import { nameBeside } from '../../folders/map/conflict-names.ts'
import { isLongName } from '../../folders/map/names.ts'
import { mountLimits } from './limits.ts'
import type { Overlay } from './overlay.ts'
import { childOf } from './paths.ts'
import type { Attributes } from './protocol.ts'

const shortNameMark = / \(~[0-9a-f]{12}\)/

export class ShortNames {
  readonly #overlay: Overlay
  readonly #longNames = new Lru<string, string>(mountLimits.shortNamesCached)

  constructor(overlay: Overlay) {
    this.#overlay = overlay
  }

  /** Lists a directory with long names shortened. If a real name equals a shortened one, the real one wins. */
  async list(directory: string): Promise<[string, Pick<Attributes, 'type'>][]> {
    const entries = await this.#overlay.list(directory)

    const listed: [string, Attributes][] = []
    for (const [name, entry] of entries) {
      const shown = isLongName(name) ? this.#shorten(name) : name
      if (shown === name || !entries.has(shown)) listed.push([shown, entry])
    }

    return listed
  }

  /** Converts a path from the kernel to a path in the folder, expanding shortened names. */
  readonly inner = async (kernelPath: string): Promise<string> => {
    if (!shortNameMark.test(kernelPath)) return kernelPath.slice(1)

    let path = ''
    for (const name of kernelPath.slice(1).split('/')) path = childOf(path, await this.#resolve(path, name))
    return path
  }

  async #resolve(directory: string, name: string): Promise<string> {
    if (!shortNameMark.test(name) || (await this.#overlay.find(childOf(directory, name)))) return name

    let longName = this.#longNames.get(name)
    if (longName === undefined) {
      const entries = await this.#overlay.list(directory)
      longName = entries.keys().find((other) => isLongName(other) && this.#shorten(other) === name)
    }
    if (longName === undefined) return name

    const inode = await this.#overlay.find(childOf(directory, longName))
    return inode ? longName : name
  }

  #shorten(name: string): string {
    const short = nameBeside(name, `~${sha256Text(name, 'hex').slice(0, 12)}`)
    this.#longNames.set(short, name)
    return short
  }
}
