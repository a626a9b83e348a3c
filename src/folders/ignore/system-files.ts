// The files that operating systems and office programs keep for themselves. They are not added to a folder, but unlike
// ignored files they are synchronized once the folder has them. A `!` pattern in an ignore file overrides the built-in
// patterns that it matches. Pure.
import ignore from 'ignore'

/** Files that only describe how a file manager displays their directory. */
const viewFiles = ['.DS_Store', 'Thumbs.db', 'ehthumbs.db', 'desktop.ini']

/** These match a name at any depth, ignoring case. A final slash means a directory; the others match only files. */
const patterns = [
  ...viewFiles,
  // macOS attribute files, and the lock files of office programs.
  '._*',
  '~$*.doc*',
  '~$*.xls*',
  '~$*.ppt*',
  '.~lock.*#',
  // Windows and Synology.
  '$RECYCLE.BIN/',
  'System Volume Information/',
  '@eaDir/',
  // The top of a macOS volume.
  '.Trashes/',
  '.Spotlight-V100/',
  '.fseventsd/',
  '.TemporaryItems/',
  '.DocumentRevisions-V100/',
]

/** Translates one of the patterns into a regular expression. */
function sourceOf(pattern: string): string {
  const source = pattern.split('*').map(RegExp.escape).join('[^/]*')
  return pattern.endsWith('/') ? source : `${source}$`
}

/** Matches any of the patterns at the start of a name. */
const systemName = new RegExp(`(?<=^|/)(?:${patterns.map(sourceOf).join('|')})`, 'gi')

/** The rule that overrides all patterns. */
export const allSystemFiles = '!*'

export function isViewFile(name: string): boolean {
  return viewFiles.some((viewFile) => viewFile.toLowerCase() === name.toLowerCase())
}

/**
 * The size of a `._NAME` file, in which macOS stores the extended attributes of `NAME` on disks that lack them. A
 * larger one has a resource fork, which may be user content.
 */
export const attributeFileBytes = 4_096

const appleDoubleMagic = [0x00, 0x05, 0x16, 0x07]

/** True for an AppleDouble (`._NAME`) file of exactly `attributeFileBytes`. */
export const isAttributeFile = (bytes: Uint8Array): boolean =>
  bytes.byteLength === attributeFileBytes && appleDoubleMagic.every((byte, at) => bytes[at] === byte)

export class SystemFiles {
  /** The patterns that are not overridden everywhere. */
  readonly patterns: readonly string[]
  readonly #overrides: string[]

  /** `rules` is the result of `rulesText`, in which a NUL character ends the rules of potluck's own ignore files. */
  constructor(rules: string) {
    const [own = ''] = rules.split('\0')
    this.#overrides = own.split('\n').filter((line) => line.startsWith('!'))
    this.patterns = patterns.filter((pattern) => !this.#isOverridden(`*/${pattern}`))
  }

  has(path: string, isFolder: boolean): boolean {
    const withSlash = isFolder ? `${path}/` : path
    if (withSlash.search(systemName) < 0) return false

    // The path itself or an ancestor may be the system file. One that is not overridden is enough.
    const systemPaths = withSlash.matchAll(systemName).map((match) => withSlash.slice(0, match.index) + match[0])
    return systemPaths.some((systemPath) => !this.#isOverridden(systemPath))
  }

  #isOverridden(path: string): boolean {
    const overrides = ignore({ allowRelativePaths: true }).add(this.#overrides)
    return overrides.test(path.normalize('NFC')).unignored
  }
}
