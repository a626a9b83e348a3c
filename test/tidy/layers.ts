// The import rules: the layer of each component, the packages that it may use, and checks for cycles and dead code.
import { builtinModules } from 'node:module'
import {
  type Finding,
  folderOf,
  type Import,
  importsOf,
  lineOf,
  nameOf,
  nodesOf,
  type Source,
  type SyntaxNode,
} from './source.ts'

interface Component {
  layer: number
  /** The other components that it may import; `below` allows all in lower layers. */
  imports: string[] | 'below'
  /** Packages that it may import; a star stands for the rest of a name. */
  packages: string[]
}

/** The floors of src/peer that the interfaces use. */
const peer = [
  'ground',
  'access-keys',
  'mounts',
  'thumbnails',
  'autostart',
  'http-client',
  'sharing',
  'buckets',
  'findings',
  'kits',
  'public',
  'devices',
  'health',
  'kubo',
  'operations',
]
const adapted = ['advice', 'api', 'base', 'core', 'files', 'folders', 'home', 'http', ...peer]
const formats = ['multiformats', 'multiformats/*', 'uint8arrays/*']
const disk = ['node:fs', 'node:fs/promises', 'node:path']
const inLayer4 = (packages: string[], imports: string[] = ['base', 'core']): Component => ({
  layer: 4,
  imports: ['advice', ...imports],
  packages: [...formats, ...packages],
})

const inPeer = (layer: number, packages: string[]): Component => ({
  layer,
  imports: 'below',
  packages: [...formats, ...packages],
})

/** The components of src, by directory name. */
const components: Record<string, Component> = {
  base: {
    layer: 0,
    imports: [],
    packages: [
      'lru-cache',
      'protons-runtime',
      'node:async_hooks',
      'node:buffer',
      'node:http',
      'node:crypto',
      'node:fs',
      'node:os',
      'node:timers',
    ],
  },
  advice: { layer: 1, imports: ['base'], packages: [] },
  core: {
    layer: 2,
    imports: ['advice', 'base'],
    packages: [...formats, '@ipld/dag-cbor', 'ipaddr.js', 'ipns', 'node:crypto', '@noble/hashes/*', 'hash-wasm'],
  },
  api: { layer: 3, imports: ['advice', 'base', 'core'], packages: [] },
  placement: { layer: 3, imports: ['base', 'core'], packages: formats },
  // `chattr` makes a file that is written in place.
  store: inLayer4(['lmdb', '@js-sdsl/ordered-map', 'node:child_process', ...disk]),
  // `sync` makes many files durable at once, and a thread writes them.
  files: inLayer4([
    'ipfs-unixfs',
    'modern-tar',
    'compress-commons',
    'node:stream',
    'node:stream/promises',
    'node:zlib',
    '@ipld/*',
    '@multiformats/murmur3',
    '@napi-rs/xattr',
    'node:ffi',
    'node:child_process',
    'node:events',
    'node:worker_threads',
    ...disk,
  ]),
  p2p: inLayer4([
    'libp2p',
    '@libp2p/*',
    'multicast-dns',
    '@chainsafe/*',
    '@multiformats/*',
    '@ipld/dag-cbor',
    'datastore-core',
    'interface-datastore',
    'it-merge',
    'uint8arraylist',
    'uint8arrays',
    'node:crypto',
    'node:dns/promises',
    'node:module',
    'node:net',
    'node:os',
    'node:http',
    'node:https',
    'ws',
  ]),
  members: inLayer4(['@ipld/dag-cbor']),
  rights: inLayer4([]),
  routing: inLayer4(['@ipld/dag-cbor', 'ipaddr.js', 'it-merge'], ['api', 'base', 'core']),
  exchange: inLayer4(['@ipld/dag-cbor']),
  records: inLayer4(['@ipld/dag-cbor'], ['api', 'base', 'core', 'placement']),
  pins: inLayer4(['@ipld/dag-cbor'], ['api', 'base', 'core', 'placement']),
  folders: {
    layer: 5,
    imports: 'below',
    packages: [...formats, ...disk, '@ipld/dag-cbor', 'chokidar', 'ignore'],
  },
  // It applies the rules of a shared directory to what programs write.
  fuse: {
    layer: 6,
    imports: ['base', 'core', 'folders'],
    packages: [
      ...formats,
      ...disk,
      'node:module',
      'node:net',
      'node:os',
      'node:stream',
      'node:v8',
      'node:zlib',
      'fuse-napi',
    ],
  },
  home: {
    layer: 6,
    imports: 'below',
    packages: [...formats, ...disk, 'node:buffer', 'node:crypto', 'node:net', 'node:os', 'node:tls'],
  },
  node: { layer: 7, imports: 'below', packages: [...formats, 'node:crypto', 'node:v8'] },
  ground: inPeer(8, [...disk, 'node:os', 'node:stream/consumers']),
  'access-keys': inPeer(9, ['node:crypto']),
  mounts: inPeer(9, [...disk, 'node:child_process', 'node:stream/promises', 'node:url']),
  thumbnails: inPeer(9, [...disk, 'node:child_process', 'node:url', 'sharp']),
  autostart: inPeer(9, [...disk, 'node:child_process', 'node:os', 'node:url']),
  'http-client': inPeer(9, [
    'node:fs',
    'node:http',
    'node:path',
    'node:readline',
    'node:stream',
    'node:stream/consumers',
  ]),
  sharing: inPeer(10, [...disk, 'node:crypto', 'node:net']),
  buckets: inPeer(10, []),
  findings: inPeer(10, []),
  kits: inPeer(11, ['node:path']),
  public: inPeer(11, ['node:crypto', 'node:fs', 'node:path']),
  devices: inPeer(11, ['node:net', 'node:os']),
  health: inPeer(12, [...disk, 'node:child_process', 'node:http', 'node:https', 'node:net', 'node:os']),
  kubo: inPeer(12, [...disk, 'node:events', 'node:http', 'node:https', 'node:net']),
  operations: inPeer(13, ['node:fs/promises', 'node:path']),
  http: {
    layer: 14,
    imports: ['advice', 'api', 'base', 'core', 'home', ...peer],
    packages: [
      ...formats,
      ...disk,
      'fastify',
      '@fastify/busboy',
      '@peculiar/x509',
      'content-disposition',
      'cookie',
      'negotiator',
      'range-parser',
      'reflect-metadata',
      'mime',
      'sax',
      'node:*',
    ],
  },
  sim: {
    layer: 14,
    imports: [
      'api',
      'base',
      'core',
      'files',
      'folders',
      'home',
      'p2p',
      'node',
      ...peer,
      'rights',
      'pins',
      'placement',
      'records',
      'routing',
      'exchange',
      'store',
    ],
    packages: formats,
  },
  gateway: {
    layer: 15,
    imports: ['advice', 'base', 'core', 'files', 'home', 'http', ...peer],
    packages: [...formats, 'content-type', 'cookie', 'node:crypto', 'node:http'],
  },
  s3: { layer: 15, imports: adapted, packages: [...formats, 'node:*', 'mime', 'hash-wasm'] },
  webdav: { layer: 15, imports: adapted, packages: [...formats, 'node:*', 'sax', 'mime'] },
  bench: { layer: 15, imports: 'below', packages: [...formats, 'node:*', 'libp2p', '@libp2p/*'] },
  // Runs in a browser, and knows the peer only by its API.
  page: { layer: 17, imports: [], packages: ['preact', 'preact/hooks', 'htm/preact', 'uplot', 'uqr'] },
  servers: { layer: 16, imports: 'below', packages: ['node:crypto'] },
  library: {
    layer: 17,
    imports: 'below',
    packages: [...formats, ...disk, 'node:os', 'node:stream', 'node:util/types'],
  },
  cli: { layer: 17, imports: 'below', packages: [...formats, 'commander', 'cli-progress', 'uqr', 'node:*'] },
  '': { layer: 18, imports: 'below', packages: [] },
}

const inSource = (sources: Source[]) => sources.filter(({ path }) => folderOf(path) !== undefined)

/** A component imports only from lower layers, and only the components allowed for it. Type imports count too. */
export function importDirection(sources: Source[]): Finding[] {
  return inSource(sources).flatMap((source) => {
    const own = folderOf(source.path)!
    const component = components[own]
    if (!component)
      return [`${source.path}: component '${own}' has no layer; give it one in the design and in test/tidy/layers.ts`]
    return importsOf(source).flatMap(({ path, line }) => {
      if (path === undefined) return []
      const other = folderOf(path)
      if (other === own) return []
      const below = other !== undefined && (components[other]?.layer ?? 18) < component.layer
      const allowed = component.imports === 'below' ? below : below && component.imports.includes(other!)
      if (allowed) return []
      return [
        `${source.path}:${line}: ${own} may not import ${path}; take it as a port, or move what both need down a layer`,
      ]
    })
  })
}

export function ownRole(sources: Source[]): Finding[] {
  return sources.flatMap((source) =>
    Array.from(
      folderOf(source.path) ? source.text.matchAll(/roleOf\([^()]*\bself\) [=!]== 'admin'/g) : [],
      ({ index }) => `${source.path}:${lineOf(source, index)}: use may() or requireRight() of src/core/rights.ts`,
    ),
  )
}

/** Which files may do each of these. Every other release goes through them, and so through the gate. */
const releasing: [pattern: RegExp, paths: string[]][] = [
  [/catalog\.pins\b|\{ pins \} = (this\.#)?catalog/gi, ['src/content/store/gc-roots.ts']],
  [/\b(custody\.(beforeDrop|beforeReplace|keep))\(/g, ['src/content/pins/protection.ts']],
  [
    /kind: 'proven', root\b/g,
    [
      'src/content/pins/reconcile/release-proof.ts',
      'src/content/pins/groups/local-groups.ts',
      'src/folders/registry/closed-folders.ts',
    ],
  ],
  [/holdings\.release\(/g, ['src/content/pins/holder/holder.ts']],
  [/holder\.release\(/g, ['src/content/pins/reconcile/reconciler.ts']],
]

export function releases(sources: Source[]): Finding[] {
  return sources.flatMap((source) =>
    releasing.flatMap(([pattern, paths]) =>
      Array.from(
        source.path.startsWith('src/') && !paths.includes(source.path) ? source.text.matchAll(pattern) : [],
        ({ index }) => `${source.path}:${lineOf(source, index)}: only ${paths.join(' or ')} may do this`,
      ),
    ),
  )
}

const pins = 'src/content/pins/'
const pinsEntrance = [
  'pins',
  'pool',
  'folder-set',
  'stopped',
  'ports',
  'types',
  'errors',
  'pin',
  'name-tags',
  'summary',
  'verdict',
  'retention',
  'fresh-proofs',
].map((name) => `${pins}${name}.ts`)

/** Other components import only the entrance of pins. Simulations may read everything, benchmarks all but the groups. */
export function internals(sources: Source[]): Finding[] {
  return sources
    .filter(({ path }) => path.startsWith('src/') && !/^src\/(content\/pins|lab\/sim)\//.test(path))
    .flatMap((source) => {
      const closed = source.path.startsWith('src/lab/') ? `${pins}groups/` : pins
      return importsOf(source)
        .filter(({ path }) => path?.startsWith(closed) && !pinsEntrance.includes(path))
        .map(
          ({ path, line }) =>
            `${source.path}:${line}: ${path} is internal; use the entrance that docs/internals/architecture.md lists`,
        )
    })
}

/** A component imports only the packages listed for it. */
export function allowedPackages(sources: Source[]): Finding[] {
  return inSource(sources).flatMap((source) =>
    importsOf(source).flatMap(({ specifier, path, line }) => {
      if (path !== undefined || specifier === '') return []
      const packages = components[folderOf(source.path)!]?.packages ?? []
      const isAllowed = packages.some((pattern) =>
        pattern.endsWith('*') ? specifier.startsWith(pattern.slice(0, -1)) : specifier === pattern,
      )
      if (isAllowed) return []
      return [
        `${source.path}:${line}: '${specifier}' is not an allowed package here; use the component that wraps it, through a port`,
      ]
    }),
  )
}

const isOfLibp2p = (name: string): boolean => /^(libp2p$|@libp2p\/)/.test(name)

/** Users install without the lock file, and get a second copy of most of libp2p if one of its packages is newer than the others. */
export function pinnedLibp2p(
  manifest: { dependencies: Record<string, string> },
  lock: { packages: Record<string, { version?: string; dev?: boolean }> },
): Finding[] {
  return Object.entries(lock.packages).flatMap(([path, { version, dev }]) => {
    const name = path.split('node_modules/').at(-1)!
    if (dev || !isOfLibp2p(name) || manifest.dependencies[name] === version) return []
    return [`package.json: pin '${name}' to ${version}, as the lock file has it`]
  })
}

/** What src imports is a dependency, and every dependency is imported, except the packages that libp2p needs. */
export function dependencies(
  sources: Source[],
  manifest: { dependencies: Record<string, string>; optionalDependencies?: Record<string, string> },
): Finding[] {
  const declared = { ...manifest.dependencies, ...manifest.optionalDependencies }
  const unused = new Set(Object.keys(declared).filter((name) => !isOfLibp2p(name)))
  const missing: Finding[] = []
  for (const source of inSource(sources)) {
    for (const { specifier, path, line } of importsOf(source)) {
      if (path !== undefined || specifier === '' || specifier.startsWith('node:')) continue
      const name = specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/')
      if (builtinModules.includes(name)) missing.push(`${source.path}:${line}: write 'node:${name}'`)
      // The build installs and bundles fuse-napi: see tools/fuse.js.
      else if (!Object.hasOwn(declared, name) && name !== 'fuse-napi')
        missing.push(`${source.path}:${line}: '${name}' is not among the dependencies in package.json`)
      unused.delete(name)
      // The published declarations refer to its types.
      unused.delete(`@types/${name}`)
    }
  }
  return [...missing, ...[...unused].map((name) => `package.json: nothing in src imports '${name}'; remove it`)]
}

/** No file imports itself by way of others, types included. */
export function cycles(sources: Source[]): Finding[] {
  const edges = new Map(sources.map((source) => [source.path, importsOf(source).map(({ path }) => path)]))
  const findings: Finding[] = []
  const finished = new Set<string>()
  const visit = (path: string, above: string[]) => {
    if (above.includes(path)) {
      const ring = [...above.slice(above.indexOf(path)), path].join(' -> ')
      findings.push(`${path}: import cycle (${ring}); move what they share to a file of its own`)
      return
    }
    if (finished.has(path)) return
    for (const next of edges.get(path) ?? []) if (next !== undefined) visit(next, [...above, path])
    finished.add(path)
  }
  for (const path of edges.keys()) visit(path, [])
  return findings
}

/** Only src/index.ts may re-export. */
export function barrels(sources: Source[]): Finding[] {
  return inSource(sources).flatMap((source) => {
    if (source.path === 'src/index.ts') return []
    if (source.path.endsWith('/index.ts')) return [`${source.path}: name the file after what it holds`]
    const passedOn = importsOf(source).find(({ isReexport }) => isReexport)
    return passedOn ? [`${source.path}:${passedOn.line}: import '${passedOn.specifier}' where it is used instead`] : []
  })
}

/**
 * Every export of src is imported by another file; a type may instead be named by another export of its file.
 * `src/index.ts` exports for the world.
 */
export function deadExports(sources: Source[]): Finding[] {
  const used = usedNames(sources)
  return inSource(sources).flatMap((source) => {
    if (source.path === 'src/index.ts') return []
    const names = new Set([...(used.get(source.path) ?? []), ...(used.get('') ?? [])])
    if (names.has('*')) return []
    const exported = exportsOf(source)
    const isNamed = (name: string) => exported.some((other) => other.name !== name && other.mentions.has(name))
    return exported
      .filter(({ name, isType }) => !names.has(name) && !(isType && isNamed(name)))
      .map(({ name, line }) => `${source.path}:${line}: nobody imports '${name}'; remove it, or the word export`)
  })
}

/** The names imported from each file; those of files that are computed when the program runs are under ''. */
function usedNames(sources: Source[]): Map<string, Set<string>> {
  const used = new Map<string, Set<string>>()
  for (const { path = '', specifier, names } of sources.flatMap(importsOf)) {
    if (path === '' && specifier !== '') continue
    const all = used.get(path) ?? new Set()
    used.set(path, all)
    for (const name of names) all.add(name)
  }
  return used
}

/** Every file of src is imported, is named in a string (to be started as a process), or is an entry point. */
export function deadFiles(sources: Source[], manifest: string): Finding[] {
  const imported = new Set(sources.flatMap(importsOf).map(({ path }: Import) => path))
  const texts = inSource(sources).flatMap(({ program }) =>
    [...nodesOf(program)].map(({ node }) => (node.type === 'TemplateElement' ? rawOf(node) : nameOf(node)) ?? ''),
  )
  const isNamed = (path: string) => {
    const stem = path
      .split('/')
      .at(-1)!
      .replace(/\.\w+$/, '')
    return texts.some((text) => text.includes(`/${stem}.`)) || manifest.includes(path)
  }
  // Those of the library and of the bundle.
  const entryPoints = ['src/index.ts', 'src/cli/shortcut.ts']
  return inSource(sources)
    .filter(({ path }) => !entryPoints.includes(path) && !imported.has(path) && !isNamed(path))
    .map(({ path }) => `${path}: nothing imports it and nothing starts it; remove it`)
}

function rawOf(node: SyntaxNode): string {
  return (node.value as { raw: string }).raw
}

interface Export {
  name: string
  isType: boolean
  /** Names of types that it is declared with. */
  mentions: Set<string>
  line: number
}

function exportsOf(source: Source): Export[] {
  return (source.program.body as SyntaxNode[]).flatMap((node) => {
    const line = lineOf(source, node.start)
    const mentions = mentionedTypes(node)
    const isType = /^TS(Interface|TypeAlias)/.test((node.declaration as SyntaxNode | null)?.type ?? '')
    if (node.type === 'ExportDefaultDeclaration') return [{ name: 'default', isType, mentions, line }]
    if (node.type !== 'ExportNamedDeclaration') return []
    const declaration = node.declaration as SyntaxNode | null
    const declared = (declaration?.declarations as SyntaxNode[] | undefined) ?? (declaration ? [declaration] : [])
    const specifiers = (node.specifiers as SyntaxNode[]).map(({ exported }) => nameOf(exported))
    const names = [...declared.map(({ id }) => nameOf(id)), ...specifiers]
    return names.flatMap((name) => (name === undefined ? [] : [{ name, isType, mentions, line }]))
  })
}

/** The names of the types that a declaration refers to. */
function mentionedTypes(node: SyntaxNode): Set<string> {
  const mentions = new Set<string>()
  for (const { node: inner } of nodesOf(node)) {
    if (inner.type === 'TSTypeReference') mentions.add(nameOf(inner.typeName) ?? '')
    if (inner.type === 'TSInterfaceHeritage' || inner.type === 'TSClassImplements')
      mentions.add(nameOf(inner.expression) ?? '')
  }
  return mentions
}
