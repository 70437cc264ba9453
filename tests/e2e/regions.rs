//! Two control planes serve one domain name: DNS, ACME certificates, failover, and one project file for both.
//!
//! Everything runs on loopback. The CA is pebble, and its only resolver is one of the test's load balancers.

mod world;

use anyhow::ensure;
use roadstead_tests::cluster::Role;

use world::World;

const PROJECT: &str = "
name: shop
services:
  - serviceName: web
    desiredCount: 1
    taskDefinition:
      containerDefinitions:
        - {name: web, image: 'sample:v1', memory: 32, portMappings: [{containerPort: 8080}]}
";

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn regions_serve_the_world() -> anyhow::Result<()> {
    let world = World::start().await?;
    world.write("shop.yaml", PROJECT)?;
    world.run("west apply shop.yaml --no-wait")?;
    names_are_served(&world).await?;
    let authority = world.start_authority(3600).await?;
    a_service_is_exposed(&world).await?;
    a_wildcard_is_validated_by_dns(&world).await?;
    the_other_region_gets_the_name_too(&world).await?;
    a_file_stops_where_it_does_harm(&world)?;
    requests_change_their_region(&world).await?;
    drop(authority);
    world.finish().await
}

async fn names_are_served(world: &World) -> anyhow::Result<()> {
    world.refuses("west dns set shop.test $WEST", "no zone")?;
    world.run(
        "west dns set-zone shop.test --name-server ns.shop.test; west dns set shop.test $WEST",
    )?;
    world.sees("ask +short shop.test", "127.0.0.2").await?;
    world
        .sees("ask +tcp +short shop.test NS", "ns.shop.test.")
        .await?;
    world.sees("ask none.shop.test", "NXDOMAIN").await?;
    for (line, why) in [
        ("set shop.test nowhere", "IP address"),
        ("set a..shop.test $WEST", "not a name"),
        ("set shop.test other.test --type cname", "only record"),
        ("set shop.test $WEST --weight 256", "0 to 255"),
        ("set shop.test $WEST --near home", "networks"),
        ("set shop.test $WEST --health-check /health", "URL"),
        ("set-zone a.shop.test --name-server ns.test", "overlap"),
        ("delete-zone shop.test", "has records"),
    ] {
        world.refuses(&format!("west dns {line}"), why)?;
    }
    Ok(())
}

async fn a_service_is_exposed(world: &World) -> anyhow::Result<()> {
    let expose = "west service expose web --host shop.test --http-port $HTTP --https-port $HTTPS";
    world.refuses(expose, "ctl certificate register")?;
    world.refuses("register west", "--agree-to-terms")?;
    world.run("register west --agree-to-terms")?;

    let taken = std::net::TcpListener::bind("127.0.0.2:0")?;
    let on_taken_port = expose.replace("$HTTPS", &taken.local_addr()?.port().to_string());
    let lists = "west certificate list -o json; west load-balancer list -o json";
    let before = world.run(lists)?;
    world.refuses(&on_taken_port, "cannot open port")?;
    ensure!(
        world.run(lists)? == before,
        "a rejected command has left something"
    );

    for _ in 0..2 {
        world.run(expose)?;
        ensure!(world.run("get $WEST")?.starts_with("v1 "));
    }
    world
        .sees(
            "curl -si -H 'Host: shop.test' $WEST:$HTTP/a",
            "https://shop.test:",
        )
        .await?;
    world.sees("west apply shop.yaml", "no changes").await?;
    Ok(())
}

async fn a_wildcard_is_validated_by_dns(world: &World) -> anyhow::Result<()> {
    world.refuses("west certificate request '*.other.test'", "needs a zone")?;
    world.run("west certificate request '*.eu.shop.test' eu.shop.test")?;
    world
        .sees("west certificate describe '*.eu.shop.test'", "Pebble")
        .await?;
    world
        .sees("ask _acme-challenge.eu.shop.test TXT", "NXDOMAIN")
        .await
}

/// The CA validates against the west region, which forwards challenges that are not its own. This works only with
/// HTTP-01.
async fn the_other_region_gets_the_name_too(world: &World) -> anyhow::Result<()> {
    world.run(
        "register east --agree-to-terms
         east load-balancer create public
         east listener create --load-balancer public --port $HTTP --fixed-response 404
         west target-group create east-http --remote $EAST:$HTTP --health-check-protocol TCP
         west rule create --listener public:$HTTP --priority 1 --path '/.well-known/acme-challenge/*' --target-group east-http
         east certificate request shop.test
         east listener create --load-balancer public --port $HTTPS --certificate shop.test --fixed-response 404
         east rule create --listener public:$HTTPS --priority 1 --host shop.test --fixed-response 200 --body east",
    )?;
    world.sees("get $EAST", "east").await
}

fn a_file_stops_where_it_does_harm(world: &World) -> anyhow::Result<()> {
    world.write("group.yaml", "targetGroups: [{name: both}]")?;
    world.refuses("ctl apply group.yaml --regions west,north", "`north`")?;
    world.refuses("west target-group list both", "not found")?;
    world.refuses(
        "west alarm set errors --service web --when 'errors>10'
         ctl apply group.yaml --regions west,east --bake 20s &
         for _ in $(seq 500); do west target-group list both && break; done
         west alarm set-state errors ALARM; wait $!",
        "alarm errors fired",
    )?;
    world.refuses("east target-group list both", "not found")?;
    world.run("ctl apply group.yaml --regions west,east; east target-group list both")?;
    // This looks like a retry: nothing changes in the west, and its alarm began within the bake time.
    world.refuses(
        "ctl apply shop.yaml --regions west,east --bake 10m",
        "alarm errors is still firing",
    )?;
    // The east has no host to run a task on.
    world.refuses(
        "ctl apply shop.yaml --regions east,west --progress-timeout 1s",
        "not applied: west",
    )
}

async fn requests_change_their_region(world: &World) -> anyhow::Result<()> {
    world.run(
        "west dns set shop.test $WEST --health-check https://shop.test:$HTTPS/health
         west dns set shop.test $EAST --health-check https://shop.test:$HTTPS/health --standby
         west target-group create east --https --remote $EAST:$HTTPS --health-check-host shop.test
         west rule update public:$HTTPS:10 --target-group default-web-8080=1 --target-group east=1",
    )?;
    world
        .sees("west target-group health east", " healthy")
        .await?;
    world.sees("get $WEST", "east").await?;
    world.sees("get $WEST", "v1 ").await?;
    world.sees("ask +short shop.test", "127.0.0.2").await?;
    world.run(
        "west rule update public:$HTTPS:10 --target-group default-web-8080
         west target-group update default-web-8080 --failover east",
    )?;
    world.refuses("west target-group delete east", "fails over")?;
    world.run("west service update web --desired-count 0")?;
    world.sees("ask +short shop.test", "127.0.0.3").await?;
    world
        .sees("west dns list", "unhealthy for 1 of 1: 503")
        .await?;
    ensure!(world.run("get $WEST")? == "east");
    // Each now points at the other.
    world.run(
        "east target-group create west --https --remote $WEST:$HTTPS
         east rule update public:$HTTPS:1 --target-group west",
    )?;
    world.sees("get $WEST -i", "HTTP/2 503").await
}

#[tokio::test]
#[ignore = "waits for a certificate to grow old: `make test-long`"]
async fn a_certificate_is_renewed_by_tls_alone_after_a_restart() -> anyhow::Result<()> {
    let mut world = World::start().await?;
    let authority = world.start_authority(15).await?;
    world.run(
        "register west --agree-to-terms
         west dns set-zone shop.test --name-server ns.shop.test
         west load-balancer create public
         west certificate request shop.test --no-wait
         west listener create --load-balancer public --port $HTTPS --certificate shop.test --fixed-response 200",
    )?;
    world.refuses(
        "west certificate request shop.test",
        "tls-alpn-01: the authority says",
    )?;
    world.run("west dns set shop.test $WEST; west certificate request shop.test")?;
    let serial = "get $WEST -w '%{certs}' | grep -i serial";
    world
        .sees(&format!("{serial} | tee first"), "Serial")
        .await?;
    world.west.role(Role::Server)?.kill()?;
    world.west.role(Role::Server)?.start_again()?;
    world
        .sees(&format!("{serial} | grep -vFf first"), "Serial")
        .await?;
    drop(authority);
    world.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn the_authority_decides_when_a_certificate_is_renewed_and_retried() -> anyhow::Result<()> {
    let world = World::start().await?;
    let authority = world.start_authority(90 * 86_400).await?;
    let proxy = world.start_authority_proxy().await?;
    let hours_until_attempt = |name: &str| {
        let time = format!(
            "west certificate describe {name} -o json | grep -i NextAttemptAt | grep -o '[0-9]*' | head -1"
        );
        format!("echo \"in $(( ($({time}) - $(date +%s) + 1800) / 3600 )) h\"")
    };

    // The authority announces a revocation. The renewal names the certificate that it replaces.
    world.run(
        "date -Iseconds -d yesterday >window
         west dns set-zone shop.test --name-server ns.shop.test
         west certificate request '*.a.shop.test'",
    )?;
    let replaced =
        r#"grep -x -- "order $(sed -n 's/^information //p' requests | head -1)" requests"#;
    world.sees(replaced, "order").await?;
    world
        .sees(&hours_until_attempt("'*.a.shop.test'"), "in 1440 h")
        .await?;

    world.run("date -Iseconds -d '10 hours' >window; west certificate request '*.b.shop.test'")?;
    world
        .sees(&hours_until_attempt("'*.b.shop.test'"), "in 10 h")
        .await?;

    // Without the header, the second attempt would follow after a second.
    world.run("echo 7200 >limit; : >requests")?;
    world.refuses(
        "west certificate request '*.c.shop.test'",
        "too many certificates",
    )?;
    world
        .sees(&hours_until_attempt("'*.c.shop.test'"), "in 2 h")
        .await?;
    ensure!(world.run("grep -c order requests")?.trim() == "1");

    drop((proxy, authority));
    world.finish().await
}
