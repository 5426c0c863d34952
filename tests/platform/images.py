"""Starts Docker in the machine and builds the product's image. No registry can be reached, so a Debian root file system with
Valkey 9.1 stands in for the official image. It has that image's user, working folder and kind of entry point."""
from expect import SERVERS
from machine import PLATFORM

PRODUCT = "valkey-swim:9.1"
PAUSE = "pause:local"

STAND_IN = """
cd /opt/image
cp -a --remove-destination /opt/server/usr/. usr/
rm -r etc/valkey
install -m 755 /opt/guest/docker-entrypoint.sh usr/local/bin/
sed -i '/^valkey:/d' etc/passwd etc/group
echo 'valkey:x:999:999::/data:/bin/sh' >> etc/passwd
echo 'valkey:x:999:' >> etc/group
install -d -o 999 -g 999 data
tar -c --exclude './dev/*' . | docker import -c 'ENTRYPOINT ["docker-entrypoint.sh"]' -c 'CMD ["valkey-server"]' \
  -c 'WORKDIR /data' -c 'VOLUME /data' -c 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin' - valkey/valkey:9.1
"""


def build_images(machine):
    machine.run("systemctl start docker")
    machine.copy(PLATFORM / "image", "/opt/image")
    machine.copy(SERVERS / "9.1/sysroot", "/opt/server")
    machine.run(STAND_IN)
    machine.run(f"""tar -c -C /usr/bin catatonit | docker import -c 'ENTRYPOINT ["/catatonit", "-P"]' - {PAUSE}""")
    machine.run(f"cd /opt/valkey-swim; docker build -f packaging/Containerfile -t {PRODUCT} build/packages")
