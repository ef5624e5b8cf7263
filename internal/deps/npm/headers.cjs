// A build has no network, so node-gyp takes the headers that are installed beside node.
if (/node-gyp(\.js)?$/.test(process.argv[1] || '') && !process.env.npm_config_nodedir) {
  const prefix = require('path').resolve(process.execPath, '../..');
  if (require('fs').existsSync(prefix + '/include/node/node.h')) {
    process.env.npm_config_nodedir = prefix;
  } else {
    console.error(`gavel: Node's headers are not in ${prefix}/include/node. Add them to the image: Debian has them in libnode-dev`);
  }
}
