// The files that operating systems and office programs keep for themselves. They are not added to a folder, but unlike
// ignored files they are synchronized once the folder has them. A `!` pattern in an ignore file overrides the built-in
// patterns that it matches. Pure.
import ignore from 'ignore'

/** Files that only describe how a file manager displays their directory. */
const viewFiles = ['.DS_Store', 'Thumbs.db', 'ehthumbs.db', 'desktop.ini']

/** These match a name at any depth, ignoring case. A final slash means a directory; the others match only files. */
const patterns = [
  ...viewFiles,
  ...['._*', '~$*.doc*', '~$*.xls*', '~$*.ppt*', '.~lock.*#'],
  ...['$RECYCLE.BIN/', 'System Volume Information/', '@eaDir/'],
  ...['.Trashes/', '.Spotlight-V100/', '.fseventsd/', '.TemporaryItems/', '.DocumentRevisions-V100/'],
]

const sourceOf = (pattern: string): string =>
  pattern.split('*').map(RegExp.escape).join('[^/]*') + (pattern.endsWith('/') ? '' : '$')
const systemName = new RegExp(`(?<=^|/)(?:${patterns.map(sourceOf).join('|')})`, 'gi')

/** The rule that overrides all patterns. */
export const allSystemFiles = '!*'

export const isViewFile = (name: string): boolean => viewFiles.some((one) => one.toLowerCase() === name.toLowerCase())

/**
 * The size of a `._NAME` file, in which macOS stores the extended attributes of `NAME` on disks that lack them. A
 * larger one has a resource fork, which may be user content.
 */
export const attributeFileBytes = 4_096

/** True for an AppleDouble (`._NAME`) file of exactly `attributeFileBytes`. */
export const isAttributeFile = (bytes: Uint8Array): boolean =>
  bytes.byteLength === attributeFileBytes && [0x00, 0x05, 0x16, 0x07].every((byte, at) => bytes[at] === byte)

export class SystemFiles {
  /** The patterns that are not overridden everywhere. */
  readonly patterns: readonly string[]
  readonly #overrides: string[]

  /** `rules` is the result of `rulesText`. */
  constructor(rules: string) {
    const [own = ''] = rules.split('\0')
    this.#overrides = own.split('\n').filter((line) => line.startsWith('!'))
    this.patterns = patterns.filter((pattern) => !this.#isOverridden(`*/${pattern}`))
  }

  has(path: string, isFolder: boolean): boolean {
    const full = isFolder ? `${path}/` : path
    if (full.search(systemName) < 0) return false
    return full.matchAll(systemName).some((match) => !this.#isOverridden(full.slice(0, match.index) + match[0]))
  }

  #isOverridden(path: string): boolean {
    return ignore({ allowRelativePaths: true }).add(this.#overrides).test(path.normalize('NFC')).unignored
  }
}
