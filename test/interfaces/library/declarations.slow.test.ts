// The type declarations as they are shipped: every option has a comment, and every CID may be an object.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { API, type Checker, SignatureKind, SymbolFlags, type Type } from 'typescript/sync'
import { describeOptions } from '../../../tools/describe-options.js'

const root = join(import.meta.dirname, '../../..')
const directory = mkdtempSync(join(tmpdir(), 'potluck-declarations-'))
after(() => rmSync(directory, { recursive: true }))

function compile(...args: string[]): void {
  const compiler = join(root, 'node_modules/typescript/bin/tsc')
  const { status, stdout } = spawnSync(process.execPath, [compiler, ...args], { cwd: root, encoding: 'utf8' })
  assert.equal(status, 0, stdout)
}

const program = `
import type { CID } from 'multiformats/cid'
import type { Peer } from './index.js'

export async function use(peer: Peer, cid: CID, text: string) {
  await peer.names.set('latest', cid)
  await peer.add('path', { replaces: cid, signal: AbortSignal.abort(), onProgress: ({ done }) => done + 1 })
  await peer.dag.putAll([cid], { replaces: cid })
  await peer.get(cid, { since: cid })
  await peer.pinSet([cid, text], { copies: 2 })
  await peer.publishAll([cid], { ifCids: [cid] })
  await peer.blockstore.has(text)
  peer.diff(cid, text)
  peer.folders.read('folder', 'file', { cid })
  // @ts-expect-error: a name is not a CID.
  await peer.names.get(cid)
  return [(await peer.status(cid)).held, (await peer.status()).peerId, await peer.pinRemove(cid)]
}
`

symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'), 'junction')
compile('-p', 'src', '--noCheck', '--declaration', '--emitDeclarationOnly', '--outDir', directory)
await describeOptions(directory)

const compilerOptions = {
  strict: true,
  noEmit: true,
  skipLibCheck: true,
  module: 'nodenext',
  target: 'esnext',
  types: ['node'],
}
writeFileSync(join(directory, 'package.json'), '{ "type": "module" }')
writeFileSync(join(directory, 'program.ts'), program)
writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['program.ts'] }))

/** The comments of all options of the functions that `type` is or contains, by `method option`. */
function* commentsIn(checker: Checker, type: Type, path: string): Generator<[string, string]> {
  const signatures = checker.getSignaturesOfType(type, SignatureKind.Call)

  for (const signature of signatures)
    for (let index = 0; index < 6; index++) {
      const parameter = checker.getParameterType(signature, index)
      const alternatives = parameter?.isUnionType() ? parameter.getTypes() : [parameter ?? type]

      for (const properties of alternatives.map((each) => checker.getPropertiesOfType(each))) {
        const areOptions = properties.some(({ name }) => name === 'signal' || name === 'address')
        if (areOptions)
          yield* properties.map((each): [string, string] => [
            `${path} ${each.name}`,
            each.getDocumentationComment(checker),
          ])
      }
    }

  const isGroup = signatures.length === 0 && path.split('.').length < 3 && !type.isIntrinsicType()
  for (const property of isGroup ? checker.getPropertiesOfType(type) : [])
    yield* commentsIn(checker, checker.getTypeOfSymbol(property)!, `${path}.${property.name}`)
}

test('every option of every function and method has a comment', (t) => {
  const api = new API({ cwd: directory })
  t.after(() => api.close())
  const project = api.createSnapshot({ openProjects: [join(directory, 'tsconfig.json')] }).getProjects()[0]!
  const { checker } = project
  const index = checker.getSymbolAtLocation(project.program.getSourceFile(join(directory, 'index.d.ts'))!)!

  const comments = checker.getExportsOfModule(index).flatMap((exported) => {
    const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
    if (symbol.flags & SymbolFlags.Function)
      return [...commentsIn(checker, checker.getTypeOfSymbol(symbol)!, exported.name)]

    const type = checker.getDeclaredTypeOfSymbol(symbol)
    if (exported.name === 'Peer') return [...commentsIn(checker, type, 'peer')]

    const options = exported.name.endsWith('Options') ? checker.getPropertiesOfType(type) : []
    return options.map((each): [string, string] => [
      `${exported.name} ${each.name}`,
      each.getDocumentationComment(checker),
    ])
  })

  assert.deepEqual(
    comments.flatMap(([name, comment]) => (comment ? [] : [name])),
    [],
  )
  assert.ok(comments.length > 600, `${comments.length}`)
  assert.match(new Map(comments).get('peer.dag.put replaces')!, /^The CID of a pin/)
  assert.match(new Map(comments).get('createPeer copies')!, /\w/)
})

test('a program may pass CID objects and text', () => compile('-p', directory))
