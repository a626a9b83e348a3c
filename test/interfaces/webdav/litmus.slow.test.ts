// The public WebDAV conformance suite.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clusterOf } from '../../twins/cluster.ts'
import { run, serve, without } from './served.ts'

test('litmus passes', { skip: without('litmus') }, async (t) => {
  await using cluster = await clusterOf([{}])
  const [machine] = cluster
  await machine.peer.folders.create('files')
  await using dav = await serve(machine)
  const { output } = await run('litmus', ['-k', `${dav.url}/files/`, dav.key.id, dav.key.secret], {
    cwd: machine.directory,
  })
  const passed = [...output.matchAll(/tests run: (\d+) passed/g)].reduce((sum, [, count]) => sum + Number(count), 0)
  const problems = output.split(/[\r\n]/).filter((line) => /FAIL|WARNING|SKIPPED/.test(line))
  t.diagnostic([`${passed} of 104 passed`, ...problems].join('\n'))
  assert.equal(passed, 104, output)
})
