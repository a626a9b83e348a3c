// Real git repositories that two machines changed while apart: git works on both afterwards, and no commit is unreachable.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync } from 'node:fs'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { isGitTransient } from '../../src/folders/git/transient.ts'
import { clusterOf, eventually, type Machine, settle, synced } from '../twins/cluster.ts'

const cluster = await clusterOf([{ name: 'Anna MacBook' }, { name: 'ben' }])
const [anna, ben] = cluster
after(() => cluster[Symbol.asyncDispose]())

const prelude = `git() { command git -c user.name=n -c user.email=n@example.org -c protocol.file.allow=always "$@"; }
init() { git init -q --template= -b main "$@"; }
commit() { echo $1 >$1; git add $1; git commit -qm $1; }
push() { git update-ref refs/heads/main $(git commit-tree -m $1 $2 $(git mktree </dev/null)); }
`
const env = { PATH: process.env.PATH, GIT_CONFIG_NOSYSTEM: '1', GIT_OPTIONAL_LOCKS: '0' }
function sh(member: Machine, name: string, script: string) {
  const cwd = member.at('code', name)
  mkdirSync(cwd, { recursive: true })
  return promisify(execFile)('sh', ['-ec', prelude + script], { cwd, env })
}

const bare = 'init --bare; push base'
const cases: Record<string, { setup?: string; cd?: string; a?: string; b?: string; extra?: number; log?: string }> = {
  loose: {},
  'gc-one': { a: 'commit a; git gc -q' },
  'gc-both': { a: 'commit a; git tag a; git gc -q', b: 'commit b; git branch b; git gc -q' },
  'gc-only': { a: 'git gc -q', extra: 0, log: 'b base' },
  'gc-both-one-commit': { a: 'git gc -q', b: 'commit b; git gc -q', extra: 0, log: 'b base' },
  amended: { setup: 'init; commit base; git gc -q', a: '', b: 'git commit -q --amend -m b', extra: 0, log: 'b' },
  branches: { a: 'git switch -qc x; commit a', b: 'git switch -qc y; commit b', extra: 0 },
  nested: { a: 'git switch -qc v1.0; commit a; git switch -q main', b: 'git switch -qc v1.0/x; commit b' },
  detached: { a: 'git switch -qd; commit a', b: 'git switch -qd; commit b' },
  bare: { setup: bare, a: 'push a "-p main"; git gc -q', b: 'push b "-p main"' },
  'bare-in-turn': { setup: `${bare}; git gc -q`, a: '', b: 'push a "-p main"; push b "-p main"', extra: 0 },
  submodule: { setup: 'init; git submodule -q add ../loose lib; commit base', cd: 'lib' },
}

test('repositories that were changed on both machines', { skip: process.platform === 'win32' }, async (context) => {
  const all = Object.entries(cases)
  for (const [name, { setup = 'init; commit base' }] of all) await sh(anna, name, setup)
  anna.writeAll('code', { 'loose/.git/refs/heads/busy.lock': '' })
  await anna.peer.folders.share(anna.at('code'))
  await ben.peer.folders.open('code', ben.at('code'))
  await synced(cluster, 'code')
  assert.ok(!existsSync(ben.at('code/loose/.git/refs/heads/busy.lock')))
  await Promise.all(cluster.map((member) => member.stop()))
  anna.writeAll('code', { 'loose/.git/refs/heads/busy.lock': null })
  for (const [name, { cd = '', a = 'commit a', b = 'commit b' }] of all)
    await Promise.all([sh(anna, `${name}/${cd}`, a), sh(ben, `${name}/${cd}`, b)])
  for (const member of cluster) {
    await member.start()
    await eventually('it has scanned', async () => (await member.folder('code')).behind.every(({ peerId }) => peerId))
  }
  await ben.peer.join((await anna.peer.invite()).line)
  const extras = all.reduce((sum, [, { extra = 1 }]) => sum + extra, 0)
  await eventually('only refs are in conflict', async () => {
    await settle(cluster)
    const { conflicts } = await ben.folder('code')
    return conflicts.length >= extras && conflicts.every(({ path }) => !path.includes(' '))
  })
  await synced(cluster, 'code')
  const { conflicts } = await anna.folder('code')
  assert.equal(conflicts.find(({ file }) => file === 'gc-one/.git/refs/heads/main')?.machine, 'Anna-MacBook')
  for (const { peer } of [anna, ben]) await peer.folders.close('code')
  for (const [name, { cd = '', extra = 1, log = 'a b base' }] of all)
    await context.test(name, async () => {
      for (const member of [anna, ben]) {
        const status = name.startsWith('bare') ? '' : 'git status;'
        const script = `{ ${status} git fsck; git gc -q; git fsck; } >/dev/null; git log --all --format=%s`
        const { stdout, stderr } = await sh(member, `${name}/${cd}`, script)
        assert.equal(stderr, '')
        assert.equal(stdout.trim().split('\n').sort().join(' '), log)
      }
      assert.equal(conflicts.filter(({ path }) => path.startsWith(`${name}/`)).length, extra)
    })
})

test("only git's own lock files and temporary files stay local", () => {
  for (const path of [
    '.git/index.lock',
    'a/.git/modules/b/c/index.lock',
    'r.git/gc.pid',
    'bare/refs/heads/a/b.lock',
    'HEAD.lock',
    '.git/objects/pack/tmp_pack_x',
  ])
    assert.ok(isGitTransient(path), path)
  for (const path of ['yarn.lock', 'r.git/Cargo.lock', 'index.lock', 'refs/paper.lock', '.git/index', 'objects/tmp_a'])
    assert.ok(!isGitTransient(path), path)
})
