// A process that ends while the catalog's writer thread waits for it must not hang.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

for (const [ending, code, said] of [
  ['process.exit(7)', 7, /^$/],
  ["throw new Error('a bug')", 1, /Error: a bug/],
])
  test(`${ending} ends a process during a transaction`, () => {
    using home = mkdtempDisposableSync(join(tmpdir(), 'potluck-exit-'))
    const script = `const { Catalog } = await import('${import.meta.resolve('../../../src/content/store/catalog.ts')}')
      const catalog = await Catalog.open(process.argv[1])
      catalog.pause()
      process.on('exit', () => console.log('goodbye'))
      setImmediate(() => { ${ending} })`
    const options = { encoding: 'utf8', timeout: 30_000, killSignal: 'SIGKILL' }
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      ['--input-type=module', '-e', script, home.path],
      options,
    )
    assert.deepEqual([status, stdout], [code, 'goodbye\n'])
    assert.match(stderr, said)
  })
