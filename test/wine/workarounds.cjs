// Preloaded into Windows processes: the two ways in which the program under Wine differs from the real one.
const childProcess = require('node:child_process')
const { copyFileSync, existsSync, truncateSync } = require('node:fs')
const Module = require('node:module')

const mapSize = 256 * 1024 * 1024

// lmdb cannot grow a memory-mapped file under Wine, so the catalog starts as a large, empty file and is mapped in chunks.
function open(lmdb, options) {
  const file = `${options.path}/data.mdb`
  if (!existsSync(file)) {
    copyFileSync('Z:/tmp/empty-catalog/data.mdb', file)
    truncateSync(file, mapSize)
  }
  return lmdb.open({ ...options, mapSize, remapChunks: true })
}

const load = Module.prototype.require
Module.prototype.require = function (name) {
  const loaded = load.call(this, name)
  return name === 'lmdb' ? { ...loaded, open: (options) => open(loaded, options) } : loaded
}

// Wine's wscript rejects the switch that names the language. Windows needs it where an editor has claimed `.js`.
const { spawn } = childProcess
childProcess.spawn = (program, args, options) =>
  spawn(program, program.endsWith('wscript.exe') ? args.filter((arg) => arg !== '//E:JScript') : args, options)
