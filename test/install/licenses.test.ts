// Builds carry the license text of every package in them. The test runner has built `dist` before this runs.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, mkdtempDisposableSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, sep } from 'node:path'
import { test } from 'node:test'
import manifest from '../../package.json' with { type: 'json' }
import { licensesOf } from '../../tools/licenses.js'
import { root } from '../../tools/npm.js'

const read = (path) => readFileSync(join(root, path), 'utf8')
const terms =
  /Permission is hereby granted|Permission to use, copy|Redistribution and use|TERMS AND CONDITIONS|Blue Oak|free and unencumbered/

for (const part of ['bundle', 'fuse', 'hyperdht'])
  test(`every package in dist/${part} has a license text`, {
    skip: part === 'fuse' && !existsSync(join(root, 'dist/fuse')) && 'fuse-napi is not installed',
  }, () => {
    const licenses = read(`dist/${part}/LICENSES`)
    for (const section of licenses.split(/^={80}\n/m).slice(1)) assert.match(section, terms)
    // esbuild names each CommonJS module by its path.
    const scripts = readdirSync(join(root, 'dist', part)).filter((name) => /\.c?js$/.test(name))
    const code = scripts.map((name) => read(`dist/${part}/${name}`)).join('\n')
    const names = new Set(
      Array.from(
        code.matchAll(/node_modules\/((?:@[\w.-]+\/)?[\w.-]+)\/(?!node_modules)[^"\n]*"\(/g),
        ([, name]) => name,
      ),
    )
    assert.ok(names.size > 1)
    if (part === 'bundle') for (const name of ['libp2p', 'multiformats']) names.add(name)
    for (const name of names) assert.ok(licenses.includes(`\n${name} `), name)
  })

test('the libraries in native code have their texts', () => {
  for (const text of ['Frank Denis', 'Colin Percival', 'libudx'])
    assert.ok(read('dist/hyperdht/LICENSES').includes(text), text)
  const native = licensesOf(['node_modules/lmdb/index.js', 'node_modules/@napi-rs/xattr/index.js'])
  for (const text of [`lmdb ${manifest.dependencies.lmdb}`, 'OpenLDAP Public License', 'LZ4 Library', 'libloading'])
    assert.ok(native.includes(text), text)
})

test('a package without a text gets the standard one of its license, or fails the build', () => {
  using top = mkdtempDisposableSync(join(tmpdir(), 'potluck-licenses-'))
  const directory = join(top.path, 'node_modules/bare')
  mkdirSync(directory, { recursive: true })
  writeFileSync(join(directory, 'LICENSE'), 'See the web site.')
  const under = (license) => {
    writeFileSync(join(directory, 'package.json'), JSON.stringify({ name: 'bare', version: '1.0.0', license }))
    return licensesOf([`${directory.replaceAll(sep, '/')}/index.js`])
  }
  assert.match(under('Apache-2.0 OR MIT'), /TERMS AND CONDITIONS/)
  assert.throws(() => under('MPL-2.0'), /bare has no text/)
})
