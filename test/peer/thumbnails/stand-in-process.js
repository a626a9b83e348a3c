// Takes the place of the decoder process, and does what the text of a "picture" says.
process.on('message', ({ picture }) => {
  const order = Buffer.from(picture).toString()
  if (order === 'crash') process.kill(process.pid, 'SIGKILL')
  else if (order !== 'hang') process.send({ thumbnail: picture })
})
process.send({ formats: ['JPEG'] })
