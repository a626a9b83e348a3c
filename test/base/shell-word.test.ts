// Names in commands that people copy out of a message, read back by a real shell.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { shellWord } from '../../src/base/shell-word.ts'

const skip = process.platform === 'win32' && 'needs a POSIX shell'

test('a shell takes a name for one argument, whatever is in it', { skip }, () => {
  for (const name of [
    'photos',
    'Été à la mer',
    "Anna's",
    'a "quoted" $dir',
    "both ' and $HOME `id` \\ !",
    '~',
    '-dash',
    '- and more',
    '',
  ]) {
    const [first, ...more] = execFileSync('sh', ['-c', `printf '%s\\0' ${shellWord(name)}`], { encoding: 'utf8' })
      .split('\0')
      .slice(0, -1)
    assert.deepEqual(name.startsWith('-') ? [first, ...more] : ['--', first, ...more], ['--', name])
  }
  assert.equal(shellWord('photos/été'), 'photos/été')
})
