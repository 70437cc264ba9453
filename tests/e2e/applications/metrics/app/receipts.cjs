// A statsd backend that confirms each datagram, so that the sender can count its losses. It uses a separate socket and port, which
// leaves the metrics' own flow without replies.

const socket = require("node:dgram").createSocket("udp4");
const RECEIPT_PORT = 9125;

exports.init = (_startTime, _config, events) => {
  events.on("packet", (packet, sender) => {
    console.log(`handled ${packet}`);
    socket.send(`${process.env.VERSION} ${packet}`, RECEIPT_PORT, sender.address);
  });
  return true;
};
