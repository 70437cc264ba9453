"""An identity provider at which one person confirms one login. Prints its URL; its certificate is in the folder `ISSUER`."""
import os
import signal
import sys

from issuer import Issuer, openssl

os.chdir(os.environ["ISSUER"])
openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key.pem", "-out", "certificate.pem", "-subj", "/CN=localhost",
        "-addext", "subjectAltName=DNS:localhost", "-addext", "basicConstraints=critical,CA:FALSE")
issuer = Issuer()
issuer.tokens = [{"id_token": issuer.token(aud="ctl", email=sys.argv[1], exp=2**32)}]
print(issuer.url, flush=True)
signal.pause()
