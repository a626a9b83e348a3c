// What the commands ask on a terminal before they delete, and how they read input that a shell has saved. `script` of
// util-linux provides the terminal.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { shellWord } from '../../src/base/shell-word.ts'
import { Shell } from '../twins/shell.ts'

const skip = spawnSync('script', ['--version']).status !== 0 && 'script of util-linux is not installed'

test('a terminal asks before data is lost, and Enter keeps the data', { skip }, async () => {
  await using shell = await Shell.open()
  const run = (line: string) => shell.type('desk', line)
  const answer = async (line: string, typed = '') =>
    (await run(`echo ${typed} | script -qfec ${shellWord(`potluck ${line}`)} /dev/null`)).stdout
  await shell.machine('desk', { 'note.txt': 'a note' })
  await shell.leaveRunning('desk', 'potluck start', /is ready/)

  assert.match(await answer('folder create diary --private'), /potluckkit1-/)
  assert.match(await answer('folder create taxes --private'), /your recovery kit also restores taxes/)

  assert.match(await answer('folder set diary --keep 1d'), /versions after 1 day.*nothing was changed/s)
  assert.match(await answer('folder set diary --keep-monthly 0 --history-max 1MB'), /nothing was changed/)
  assert.doesNotMatch(await answer('folder set diary --keep 1y'), /Continue/)
  assert.match(await answer('config lock.max 1d'), /nothing was changed/)
  assert.equal((await run('potluck folder set diary --keep 0')).code, 0)

  await run('potluck folder put diary note.txt')
  assert.match((await run('potluck folder rm diary')).stderr, /1 file of diary .* --yes/)
  assert.match(await answer('folder rm diary'), /was not removed/)
  assert.match(await answer('folder rm diary', 'y'), /ended; files that are in no directory will be deleted/)

  await shell.machine('laptop')
  await run('potluck wait')
  await shell.type('laptop', `potluck join ${(await run('potluck invite')).stdout.trim()}`)
  const stop = await shell.leaveRunning('laptop', 'potluck start --name laptop', /is ready/)
  await shell.type('laptop', 'potluck wait')
  await stop()
  assert.match(await answer('forget laptop'), /strict writes stop .*recover --accept-loss.*no machine was forgotten/s)
})

test('without a running peer, only --label changes the label of a cluster pin', async () => {
  await using shell = await Shell.open()
  const run = async (line: string) => (await shell.type('desk', `potluck ${line}`)).stdout
  const labelAfterStart = async (line = 'wait') => {
    const stop = await shell.leaveRunning('desk', 'potluck start', /is ready/)
    // This first writes the record of what was pinned meanwhile.
    await run(`pin set --copies 3 ${cid}`)
    await run(line)
    const { label } = JSON.parse(await run('--json pin ls'))
    await stop()
    return label
  }
  await shell.machine('desk', { 'note.txt': 'a note' })
  const { cid } = JSON.parse(await run('--json add note.txt --no-pin'))
  await run(`export ${cid} -o note.car`)

  await run('import note.car --label first')
  assert.equal(await labelAfterStart('add note.txt --label second'), 'second')
  await run('import note.car')
  assert.equal(await labelAfterStart(), 'second')
  await run('import note.car --label third')
  assert.equal(await labelAfterStart(), 'third')
})

test('saved input is read, or refused with the cause', async () => {
  await using shell = await Shell.open()
  const run = (line: string) => shell.type('desk', line)
  await shell.machine('desk', { 'note.txt': 'a note', 'long.json': `[${'{},'.repeat(3_000_000)}` })
  await shell.machine('guest')
  await shell.leaveRunning('desk', 'potluck start', /is ready/)

  assert.match((await run('echo | potluck dag put --lines --name orders')).stderr, /the input is empty/)
  assert.match((await run('potluck dag put --lines long.json')).stderr, /line 1: a node can have at most/)

  const [ticket] = (await run('potluck link note.txt --ticket')).stdout.split('\n')
  const saved = `printf '%s\\r\\n' ${shellWord(ticket)} | iconv -t UTF-16`
  assert.equal((await shell.type('guest', `${saved} | potluck get - -o got >/dev/null && cat got`)).stdout, 'a note')
})

test('a key that could not be written does not count as exported', { skip }, async () => {
  await using shell = await Shell.open()
  const run = (line: string) => shell.type('desk', line)
  await shell.machine('desk')
  await shell.leaveRunning('desk', 'potluck start', /is ready/)
  await run('potluck ipns create www')

  assert.equal((await run('potluck ipns export www > /dev/full')).code, 1)
  assert.match((await run('potluck status')).stdout, /no exported copy/)

  assert.equal((await run('potluck ipns export www > www.key')).code, 0)
  assert.doesNotMatch((await run('potluck status')).stdout, /no exported copy/)
})
