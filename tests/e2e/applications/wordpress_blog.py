"""docs/examples/wordpress: WordPress on PHP-FPM, behind nginx, with MariaDB and an uploads volume.

The released service speaks FastCGI, is not the one behind the load balancer, and stops first because of its volume. The bad release has
a fatal PHP error in a plugin.
"""

from suite import images, runner
from suite.application import EXAMPLES, RELEASES, Application, Client, Program

reader = Program("python3 -B reader.py")
clients = [Client(reader, "page", timeout=70), Client(reader, "upload", interval=2, timeout=70, final_attempts=3)]

SITE = "/usr/share/wordpress"
FILES = {
    f"{EXAMPLES}/wordpress/wp-config.php": f"{SITE}/wp-config.php",
    f"{EXAMPLES}/wordpress/wp-content/mu-plugins": f"{SITE}/wp-content/mu-plugins",
    "blog/mu-plugins/guest-uploads.php": f"{SITE}/wp-content/mu-plugins/guest-uploads.php",
}

images.load("mariadb", "webserver")
images.build("blog", "wordpress", FILES)
runner.main(Application("wordpress", "blog", "php", clients, replicas=1, example="wordpress", web_service="nginx", scenarios=RELEASES, ways=("up",)))
