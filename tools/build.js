// Builds `dist`: the library with its type declarations, and the bundle that the command runs. `npm run check` checks the types.
// `--no-types` omits the declarations, which take most of the time and which the command does not need.
import { execFileSync } from 'node:child_process'
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describeOptions } from './describe-options.js'
import { installFuse } from './fuse.js'
import { joinLibrary } from './join-library.js'
import { root } from './npm.js'

const hasTypes = !process.argv.includes('--no-types')
const declare = ['node_modules/typescript/bin/tsc', '-p', 'src', '--noCheck', '--declaration', '--emitDeclarationOnly']

installFuse()
rmSync(join(root, 'dist'), { recursive: true, force: true })
for (const args of [...(hasTypes ? [declare] : []), ['tools/bundle.js']])
  execFileSync(process.execPath, args, { cwd: root, stdio: ['ignore', 2, 2] })

await joinLibrary()
if (hasTypes) await describeOptions(join(root, 'dist'))

// Node.js can require an ES module, but TypeScript does not know that with `"module": "node16"`.
writeFileSync(join(root, 'dist/index.cjs'), "module.exports = require('./index.js')\n")
if (hasTypes) writeFileSync(join(root, 'dist/index.d.cts'), "// @ts-ignore\nexport * from './index.js'\n")

// Only dist/index.js can be imported, so the declarations that it does not lead to would just take space in every installation.
const list = [
  'node_modules/typescript/bin/tsc',
  '--ignoreConfig',
  '--listFilesOnly',
  '--module',
  'nodenext',
  'dist/index.d.ts',
]
const listed = hasTypes ? execFileSync(process.execPath, list, { cwd: root, encoding: 'utf8' }).split(/\r?\n/) : []
const used = new Set(listed.map((path) => resolve(root, path)))
const dist = join(root, 'dist')

// A public type that names a component would bring hundreds of files into every user's compilation.
const internal = listed.find((path) => /dist\/peer\/(node|operations)\/|node_modules\/(@libp2p|lmdb)\//.test(path))
if (internal) throw new Error(`the library's declarations lead to ${internal}`)

if (used.has(join(dist, 'index.d.ts')))
  for (const path of readdirSync(dist, { recursive: true, encoding: 'utf8' }))
    if (path.endsWith('.d.ts') && !used.has(join(dist, path))) rmSync(join(dist, path))
