// Commands that must recognize an inconclusive read in the error that the running peer returns.
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { test } from 'node:test'
import { Program } from '../twins/program.ts'

test('a member that is cut off names what it adds, and lists and links its folders', async () => {
  await using program = await Program.open()
  const others = await program.cluster(['a', 'b', 'c', 'own'], '--gateway', '127.0.0.1:0')
  const own = others.pop()
  const directory = program.path('docs')
  await mkdir(directory)
  await writeFile(`${directory}/a`, 'text')
  await own.run('folder', 'share', directory)
  await own.run('wait')

  await Promise.all(others.map((other) => other.end('SIGKILL')))

  const listed = await own.run('folder', 'ls')
  assert.equal(listed.code, 4)
  assert.equal(listed.lines[0]?.name, 'docs')

  for (const command of [
    ['add', `${directory}/a`, '--name', 'new'],
    ['link', directory, '--upload'],
  ]) {
    const { code, stderr } = await own.run(...command)
    assert.equal(code, 0, stderr)
  }
})
