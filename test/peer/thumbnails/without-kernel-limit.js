// The decoder process with a memory limit that only its own check knows, as on macOS and Windows.
process.argv[2] = '1000000'
await import('../../../src/peer/thumbnails/decoder-process.js')
